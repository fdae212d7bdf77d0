// The "format" keyword, as upstream's strfmt implements it. Unknown formats are ignored.
import { durationTerms } from "../cel/library/duration-terms.ts";
import type { FeatureGates } from "../features/gates.ts";
import type { JSONSchemaProps } from "../gen/apiextensions/v1.ts";
import { dns1123Label, dns1123Subdomain } from "../names.ts";
import { parseAddress } from "../rules/ip.ts";
import { isRequestUri } from "../rules/url.ts";

const matches = (pattern: RegExp) => (text: string) => pattern.test(text);
const uuid = (version: string, variant = "[0-9a-f]") =>
  matches(
    new RegExp(
      `^[0-9a-f]{8}-?[0-9a-f]{4}-?${version}[0-9a-f]{3}-?${variant}[0-9a-f]{3}-?[0-9a-f]{12}$`,
      "i",
    ),
  );

/** Upstream accepts leading zeros in IP addresses. */
const withoutZeros = (text: string) => text.replace(/(?<=^|\.)0+(?=\d)/g, "");

function isDate(text: string): boolean {
  const date = new Date(`${text}T00:00:00Z`);
  return (
    /^\d{4}-\d\d-\d\d$/.test(text) &&
    !Number.isNaN(date.getTime()) &&
    date.toISOString().startsWith(text)
  );
}

const DATE_TIME = /^(.{10})T(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d(?:[.,]\d+)?(?:Z|[+-]\d\d:\d\d)$/i;

const isDateTime = (text: string): boolean => isDate(DATE_TIME.exec(text)?.[1] ?? "");

const GO_DURATION = /^[+-]?(?:0|(?:(?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|µs|μs|ms|s|m|h))+)$/;

const isDuration = (text: string): boolean =>
  durationTerms(text).length > 0 || GO_DURATION.test(text);

const ATOM = String.raw`[^\s\p{Cc}()<>[\]:;@\\,."]+`;
const DOTTED = String.raw`${ATOM}(?:\.${ATOM})*`;
const QUOTED = String.raw`"(?:[^"\\]|\\.)+"`;
const ADDRESS = String.raw`(?:${DOTTED}|${QUOTED})@(?:${DOTTED}|\[[\da-fA-F.:]+\])`;
/** An address of RFC 5322, alone or after a name, and an optional comment. */
const EMAIL = new RegExp(String.raw`^(?:${ADDRESS}|[^<>]*<${ADDRESS}>)(?:\s*\([^()]*\))?$`, "u");

const digits = (text: string) => text.replace(/[^0-9]/g, "");

function isIsbn10(text: string): boolean {
  const code = text.replace(/[ -]/g, "");
  if (!/^\d{9}[\dX]$/.test(code)) return false;
  return (
    [...code].reduce((sum, c, i) => sum + (c === "X" ? 10 : Number(c)) * (i + 1), 0) % 11 === 0
  );
}

function isIsbn13(text: string): boolean {
  const code = text.replace(/[ -]/g, "");
  return (
    /^\d{13}$/.test(code) &&
    [...code].reduce((sum, c, i) => sum + Number(c) * (i % 2 === 0 ? 1 : 3), 0) % 10 === 0
  );
}

/** Validates a credit card number's issuer prefix and Luhn checksum. */
function isCreditCard(text: string): boolean {
  const number = digits(text);
  const issued =
    /^(?:4\d{12}(?:\d{3})?|5[1-5]\d{14}|6(?:011|5\d\d)\d{12}|3[47]\d{13}|3(?:0[0-5]|[68]\d)\d{11}|(?:2131|1800|35\d{3})\d{11})$/;
  const sum = [...number].reverse().reduce((total, c, i) => {
    const value = Number(c) * (i % 2 === 0 ? 1 : 2);
    return total + (value > 9 ? value - 9 : value);
  }, 0);
  return issued.test(number) && sum % 10 === 0;
}

/** Matches a single label, or several labels of which the last has only letters. */
const HOSTNAME =
  /^(?:[\p{L}\p{S}\d](?:-?[\p{L}\p{S}\d]{0,62})?|(?:[\p{L}\p{S}\d](?:[\p{L}\p{S}\d-]{0,61}[\p{L}\p{S}\d])?\.)+\p{L}{2,63})$/u;
const isHostname = (text: string) =>
  text.length <= 255 && HOSTNAME.test(text) && text.split(".").every((label) => label.length <= 63);

const isCidr = (text: string) => {
  const [, ip = "", bits = ""] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? [];
  const address = parseAddress(ip);
  return address !== undefined && Number(bits) <= (address.family === "IPv4" ? 32 : 128);
};

const formats: Readonly<Record<string, (text: string) => boolean>> = {
  bsonobjectid: matches(/^[0-9a-f]{24}$/i),
  uri: isRequestUri,
  email: (text) => EMAIL.test(text.trim()),
  hostname: isHostname,
  ipv4: (text) => text.includes(".") && parseAddress(withoutZeros(text)) !== undefined,
  ipv6: (text) => parseAddress(text)?.family === "IPv6",
  cidr: (text) => isCidr(withoutZeros(text)),
  mac: matches(
    /^(?:[0-9a-f]{2}([:-]))(?:[0-9a-f]{2}\1){4}(?:(?:[0-9a-f]{2}\1){2}(?:(?:[0-9a-f]{2}\1){12})?)?[0-9a-f]{2}$|^(?:[0-9a-f]{4}\.){2}(?:[0-9a-f]{4}\.(?:(?:[0-9a-f]{4}\.){6})?)?[0-9a-f]{4}$/i,
  ),
  uuid: uuid("[0-9a-f]"),
  uuid3: uuid("3"),
  uuid4: uuid("4", "[89ab]"),
  uuid5: uuid("5", "[89ab]"),
  isbn: (text) => isIsbn10(text) || isIsbn13(text),
  isbn10: isIsbn10,
  isbn13: isIsbn13,
  creditcard: isCreditCard,
  ssn: matches(/^\d{3}[- ]\d{2}[- ]\d{4}$/),
  hexcolor: matches(/^#?(?:[0-9a-fA-F]{3}|[0-9a-fA-F]{6})$/),
  rgbcolor: matches(
    /^rgb\(\s*(?:[1-9]?\d|1\d\d|2[0-4]\d|25[0-5])\s*(?:,\s*(?:[1-9]?\d|1\d\d|2[0-4]\d|25[0-5])\s*){2}\)$/,
  ),
  byte: matches(/^(?!$)(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/),
  password: () => true,
  date: isDate,
  duration: isDuration,
  datetime: isDateTime,
  k8sshortname: (text) => dns1123Label(text).length === 0,
  k8slongname: (text) => dns1123Subdomain(text).length === 0,
};

const normalizeName = (format: string) => format.replaceAll("-", "");

export const isKnownFormat = (format: string): boolean =>
  Object.hasOwn(formats, normalizeName(format));

/** Whether a string matches a format. True for unknown formats. */
export const hasFormat = (text: string, format: string): boolean =>
  !isKnownFormat(format) || formats[normalizeName(format)]!(text);

/** Go decodes any other number as a float64, which is not of the type integer. */
export const isInt64 = (n: number): boolean => Number.isInteger(n) && Math.abs(n) < 2 ** 63;

const fitsBits = (bits: number) => (n: number | bigint) =>
  (typeof n === "bigint" || Number.isInteger(n)) && BigInt.asIntN(bits, BigInt(n)) === BigInt(n);

/** The range checks for numbers, keyed by "TYPE/FORMAT". */
const ranges: ReadonlyMap<string, (n: number | bigint) => boolean> = new Map([
  ["integer/int32", fitsBits(32)],
  ["integer/int64", fitsBits(64)],
  ["number/float", (n) => Number.isFinite(Math.fround(Number(n)))],
  ["number/double", () => true],
]);

export const isInRange = (n: number | bigint, type: string | undefined, format: string): boolean =>
  ranges.get(`${type}/${format}`)?.(n) ?? true;

/**
 * The format of a schema, if values are validated against it. Numeric formats are validated from
 * 1.36 on.
 */
export function enforcedFormat(
  { type, format }: JSONSchemaProps,
  gates: FeatureGates,
): string | undefined {
  if (!format || (format.startsWith("k8s") && !gates.has("CRDNameFormats"))) return undefined;
  const isText = !type || type === "string" || !gates.has("CRDNumericFormats");
  return (isText ? isKnownFormat(format) : ranges.has(`${type}/${format}`)) ? format : undefined;
}
