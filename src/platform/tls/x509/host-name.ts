// Matches a server's name against its certificate, as Go's Certificate.VerifyHostname does.
import { bytesOfIp, ipOf } from "./addresses.ts";
import type { Certificate } from "./certificate.ts";
import { CertificateError } from "./error.ts";
import { lowerAscii } from "./names.ts";
import { latin1 } from "./values.ts";

/** From this many names on, a message gives their number instead. */
const MAX_LISTED_NAMES = 100;

const mismatch = (message: string): CertificateError =>
  new CertificateError(`x509: ${message}`, "ERR_TLS_CERT_ALTNAME_INVALID");

function validForOthers(names: readonly string[], kind: string, host: string): CertificateError {
  if (names.length >= MAX_LISTED_NAMES)
    return mismatch(`certificate is valid for ${names.length} ${kind}, but none matched ${host}`);
  return mismatch(`certificate is valid for ${names.join(", ")}, not ${host}`);
}

const MAPPED_IPV4_PREFIX = `${"\0".repeat(10)}\xff\xff`;

/** An IPv4 address equals its IPv4-mapped form. */
const comparable = (address: Uint8Array): string =>
  (address.length === 4 ? MAPPED_IPV4_PREFIX : "") + latin1(address);

function checkAddress({ altNames }: Certificate, bytes: Uint8Array): void {
  const addresses = altNames?.addresses ?? [];
  if (addresses.map(comparable).includes(comparable(bytes))) return;
  const address = ipOf(bytes);
  if (addresses.length > 0) throw validForOthers(addresses.map(ipOf), "IP SANs", address);
  throw mismatch(
    `cannot validate certificate for ${address} because it doesn't contain any IP SANs`,
  );
}

/** Underscores are not valid in host names, but are common in private ones. */
const isLabel = (label: string): boolean => /^\w[\w-]*$/.test(label);

/**
 * A wildcard is a whole first label, and stands for one label. A name that is no valid host name
 * matches only itself. Both arguments are in lower case.
 */
function matches(pattern: string, host: string): boolean {
  const labels = host.replace(/\.$/, "").split(".");
  if (pattern === host) return host !== "" && host !== ".";
  if (!labels.every(isLabel)) return false;
  const wildcard = labels.length > 1 ? labels.with(0, "*") : labels;
  return pattern === labels.join(".") || pattern === wildcard.join(".");
}

/**
 * Throws unless subjectAltName has the DNS name or IP address. The subject's common name never
 * counts.
 */
export function checkHostName(certificate: Certificate, name: string): void {
  const address = bytesOfIp(name.replace(/^\[(.*)\]$/, "$1").replace(/%.*/, ""));
  if (address) return checkAddress(certificate, address);
  const { altNames, commonName } = certificate;
  const isMatch = (pattern: string): boolean => matches(lowerAscii(pattern), lowerAscii(name));
  if (altNames?.dnsNames.some(isMatch)) return;
  if (altNames?.dnsNames.length) throw validForOthers(altNames.dnsNames, "names", name);
  if (!altNames && isMatch(commonName))
    throw mismatch("certificate relies on legacy Common Name field, use SANs instead");
  throw mismatch(`certificate is not valid for any names, but wanted to match ${name}`);
}
