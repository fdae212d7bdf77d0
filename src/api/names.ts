// Validates names and label values (k8s.io/apimachinery/pkg/util/validation). Each function returns
// upstream's error messages, or none for a valid value.

import { memo } from "./memo.ts";

const regexError = (message: string, regex: string, ...examples: string[]) =>
  `${message} (e.g. ${examples.map((e) => `'${e}'`).join(",  or ")}, regex used for validation is '${regex}')`;

const LABEL_REGEX = "[a-z0-9]([-a-z0-9]*[a-z0-9])?";
const SUBDOMAIN_REGEX = `${LABEL_REGEX}(\\.${LABEL_REGEX})*`;
const QUALIFIED_REGEX = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]";
const LABEL_VALUE_REGEX = `(${QUALIFIED_REGEX})?`;

const anchored = (regex: string) => new RegExp(`^(?:${regex})$`);
const dnsLabel = anchored(LABEL_REGEX);
const dnsSubdomain = anchored(SUBDOMAIN_REGEX);
const qualified = anchored(QUALIFIED_REGEX);
const labelValuePattern = anchored(LABEL_VALUE_REGEX);
const rfc1035Pattern = anchored("[a-z]([-a-z0-9]*[a-z0-9])?");

const tooLong = (limit: number, unit = "characters") => `must be no more than ${limit} ${unit}`;
/** Without Buffer, which the console's page lacks. */
const bytes = (text: string): number =>
  text.length < 22 || /^[ -~]*$/.test(text) ? text.length : new TextEncoder().encode(text).length;

/** A DNS label: at most 63 characters (RFC 1123). */
export function dns1123Label(text: string): string[] {
  const errors: string[] = [];
  if (bytes(text) > 63) errors.push(tooLong(63));
  if (!dnsLabel.test(text))
    errors.push(
      dnsSubdomain.test(text)
        ? "must not contain dots"
        : regexError(
            "a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character",
            LABEL_REGEX,
            "my-name",
            "123-abc",
          ),
    );
  return errors;
}

/** A DNS subdomain: at most 253 characters (RFC 1123). */
export function dns1123Subdomain(text: string): string[] {
  const errors: string[] = [];
  if (bytes(text) > 253) errors.push(tooLong(253));
  if (!dnsSubdomain.test(text))
    errors.push(
      regexError(
        "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character",
        SUBDOMAIN_REGEX,
        "example.com",
      ),
    );
  return errors;
}

/** A DNS label that starts with a letter (RFC 1035), as Services need. */
export function dns1035Label(text: string): string[] {
  const errors: string[] = [];
  if (bytes(text) > 63) errors.push(tooLong(63));
  if (!rfc1035Pattern.test(text))
    errors.push(
      regexError(
        "a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, and end with an alphanumeric character",
        "[a-z]([-a-z0-9]*[a-z0-9])?",
        "my-name",
        "abc-123",
      ),
    );
  return errors;
}

/** A label or annotation key: an optional DNS subdomain and a slash, then at most 63 characters. */
export const qualifiedName: (text: string) => readonly string[] = memo((text) => {
  const errors: string[] = [];
  const parts = text.split("/");
  let name = text;
  if (parts.length === 2) {
    name = parts[1]!;
    if (parts[0] === "") errors.push("prefix part must be non-empty");
    else
      errors.push(
        ...dns1123Subdomain(parts[0]!).map(
          (e) => `prefix part ${e === tooLong(253) ? tooLong(253, "bytes") : e}`,
        ),
      );
  } else if (parts.length > 2) {
    return [
      `a valid label key ${regexError("must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character", QUALIFIED_REGEX, "MyName", "my.name", "123-abc")} with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')`,
    ];
  }
  if (name === "") errors.push("name part must be non-empty");
  else if (bytes(name) > 63) errors.push(`name part ${tooLong(63, "bytes")}`);
  if (!qualified.test(name))
    errors.push(
      `name part ${regexError("must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character", QUALIFIED_REGEX, "MyName", "my.name", "123-abc")}`,
    );
  return errors;
});

/** A label's value: at most 63 characters, or empty. */
export function labelValue(text: string): string[] {
  const errors: string[] = [];
  if (bytes(text) > 63) errors.push(tooLong(63, "bytes"));
  if (!labelValuePattern.test(text))
    errors.push(
      regexError(
        "a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character",
        LABEL_VALUE_REGEX,
        "MyValue",
        "my_value",
        "12345",
      ),
    );
  return errors;
}

/** Any name that can be a segment of an API path. */
export function pathSegment(name: string): string[] {
  if (name === "." || name === "..") return [`may not be '${name}'`];
  return ["/", "%"].filter((c) => name.includes(c)).map((c) => `may not contain '${c}'`);
}
