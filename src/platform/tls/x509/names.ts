// The names in subjectAltName and nameConstraints (RFC 5280, sections 4.2.1.6 and 4.2.1.10).
import { type Element, primitiveTag } from "./der.ts";
import { ia5Of } from "./values.ts";

/** The kinds of GeneralName that are verified. In constraints, an address includes its mask. */
export interface Names {
  readonly emails: readonly string[];
  readonly dnsNames: readonly string[];
  readonly uris: readonly string[];
  readonly addresses: readonly Uint8Array[];
}

export function namesOf(elements: readonly Element[]): Names {
  const ofKind = (kind: number): Uint8Array[] =>
    elements.filter(({ tag }) => tag === primitiveTag(kind)).map(({ content }) => content);
  return {
    emails: ofKind(1).map(ia5Of),
    dnsNames: ofKind(2).map(ia5Of),
    uris: ofKind(6).map(ia5Of),
    addresses: ofKind(7),
  };
}

export const countNames = ({ emails, dnsNames, uris, addresses }: Names): number =>
  emails.length + dnsNames.length + uris.length + addresses.length;

/** Other letters stay, because some of them would become ASCII letters. */
export const lowerAscii = (text: string): string =>
  text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

/** Whether a name is empty, or consists of labels of visible ASCII characters. */
export const isDomain = (name: string): boolean =>
  name === "" || name.split(".").every((label) => /^[!-~]+$/.test(label));

/** A constraint may begin with a dot, which limits it to subdomains. */
export const isDomainConstraint = (name: string): boolean => isDomain(name.replace(/^\.(?=.)/, ""));

export interface Mailbox {
  readonly local: string;
  /** In lower case. */
  readonly domain: string;
}

const QUOTED_MAILBOX = /^"((?:[^\0\t\n\r"\\]|\\[^\0\n\r])*)"@(.*)$/s;
const PLAIN_MAILBOX = /^((?:[\w!#$%&'*+/=?^`{|}~.-]|\\.)+)@(.*)$/s;

/** Parses an email address (RFC 2821, section 4.1.2). Throws if it is malformed. */
export function mailboxOf(address: string): Mailbox {
  const quoted = QUOTED_MAILBOX.exec(address);
  const [, escaped, domain] = quoted ?? PLAIN_MAILBOX.exec(address) ?? [];
  const local = escaped?.replace(/\\(.)/gs, "$1") ?? "";
  if (domain === undefined || !isDomain(domain) || (!quoted && local.split(".").includes("")))
    throw new Error(`cannot parse rfc822Name ${JSON.stringify(address)}`);
  return { local, domain: lowerAscii(domain) };
}

const URI = /^(?:([a-z][a-z0-9+.-]*):)?(?:\/\/([^/?#]*))?([^?#]*)[^#]*(.*)$/is;
const AUTHORITY = /^(?:[\w.:~!$&'()*+,;=%@-]*@)?(\[[^\]]*\]|[\w.~!$&'()*+,;=<>":-]*?)(:\d*)?$/;

/**
 * The host of a URI without its port, or "" if it has none. Throws for what Go's url.Parse refuses.
 * The URL class cannot do this: it refuses relative URIs, and repairs malformed ones.
 */
export function hostOfUri(uri: string): string {
  const [, scheme, authority, path = "", fragment = ""] = URI.exec(uri) ?? [];
  const [, host, port = ""] = AUTHORITY.exec(authority ?? "") ?? [];
  const isOpaque = scheme !== undefined && authority === undefined && !path.startsWith("/");
  const escaped = isOpaque ? [fragment] : [authority ?? "", path, fragment];
  const isMalformed =
    host === undefined ||
    (host.includes(":") && !host.startsWith("[")) ||
    /[^ -~]/.test(uri) ||
    (scheme === undefined && /^[^/]*:/.test(path)) ||
    escaped.some((part) => /%(?![0-9a-f]{2})/i.test(part));
  if (isMalformed || !isDomain(host + port))
    throw new Error(`cannot parse URI ${JSON.stringify(uri)}`);
  return lowerAscii(host);
}
