// IP addresses and CIDRs (k8s.io/apimachinery/pkg/util/validation, ip.go). Leading zeros are always
// rejected, because programs disagree on whether they mean octal. Upstream accepts them without
// StrictIPCIDRValidation.
import {
  contains,
  formatAddress,
  formatNetwork,
  isIPv4Mapped,
  parseAddress,
  parseNetwork,
  unmapIPv4,
} from "../rules/ip.ts";
import type { Errors } from "./errors.ts";

export const isAddress = (text: string): boolean => parseAddress(text) !== undefined;

export function isCIDR(text: string): boolean {
  try {
    parseNetwork(text);
    return true;
  } catch (error) {
    if (error instanceof RangeError) return false;
    throw error;
  }
}

/** Whether a list of IP addresses or CIDRs has exactly one IPv4 entry and one IPv6 entry. */
export function isDualStack(texts: readonly string[]): boolean {
  const [first, second] = texts.map((text) => parseAddress(text.split("/")[0]!));
  return (
    texts.length === 2 &&
    !!first &&
    !!second &&
    unmapIPv4(first).family !== unmapIPv4(second).family
  );
}

export const withoutLeadingZeros = (text: string): string => text.replace(/\b0+(?=\d)/g, "");

/** Returns upstream's error for an invalid IP address. */
export function addressProblem(text: string, isStrict: boolean): string | undefined {
  const parsed = parseAddress(text);
  if (parsed)
    return isStrict && isIPv4Mapped(parsed) ? "must not be an IPv4-mapped IPv6 address" : undefined;
  return isAddress(withoutLeadingZeros(text))
    ? "must not have leading 0s"
    : "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
}

/** Like `addressProblem`, for a field that has always required the canonical form. */
export function canonicalAddressProblem(text: string): string | undefined {
  const problem = addressProblem(text, true);
  if (problem) return problem;
  const canonical = formatAddress(parseAddress(text)!);
  return canonical === text
    ? undefined
    : `must be in canonical form (${JSON.stringify(canonical)})`;
}

function cidrProblem(text: string, isStrict: boolean): string | undefined {
  if (!isCIDR(text))
    return isCIDR(withoutLeadingZeros(text))
      ? "must not have leading 0s in IP or prefix length"
      : "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
  if (!isStrict) return undefined;
  const first = parseAddress(text.split("/")[0]!)!;
  if (isIPv4Mapped(first)) return "must not have an IPv4-mapped IPv6 address";
  return first.value === parseNetwork(text).base
    ? undefined
    : "must not have bits set beyond the prefix length";
}

/** Validates an IP address, and returns whether it is valid. */
export function validateIP(value: string, field: string, errors: Errors): boolean {
  const problem = addressProblem(value, errors.gates.enabled("StrictIPCIDRValidation"));
  if (problem) errors.invalid(field, value, problem);
  return !problem;
}

export function validateCIDR(value: string, field: string, errors: Errors): void {
  const problem = cidrProblem(value, errors.gates.enabled("StrictIPCIDRValidation"));
  if (problem) errors.invalid(field, value, problem);
}

/** Validates an address with its prefix length, in canonical form: "192.0.2.7/24". */
export function validateInterfaceAddress(value: string, field: string, errors: Errors): void {
  const problem =
    isCIDR(value) && value.includes("/")
      ? canonicalAddressProblem(value.split("/")[0]!)
      : "must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)";
  if (problem) errors.invalid(field, value, problem);
}

/** Validates a CIDR in canonical form, without host bits. */
export function validateCanonicalCIDR(value: string, field: string, errors: Errors): void {
  const problem = cidrProblem(value, true);
  if (problem) return errors.invalid(field, value, problem);
  const canonical = formatNetwork(parseNetwork(value));
  if (canonical !== value)
    errors.invalid(field, value, `must be in canonical form (${JSON.stringify(canonical)})`);
}

const unroutable: readonly [name: string, cidrs: readonly string[]][] = [
  ["loopback range (127.0.0.0/8, ::1/128)", ["127.0.0.0/8", "::1/128"]],
  ["link-local range (169.254.0.0/16, fe80::/10)", ["169.254.0.0/16", "fe80::/10"]],
  ["link-local multicast range (224.0.0.0/24, ff02::/10)", ["224.0.0.0/24", "ff02::/16"]],
];
const unroutableNetworks = unroutable.flatMap(([name, cidrs]) =>
  cidrs.map((cidr) => [name, parseNetwork(cidr)] as const),
);

/** Validates that an address is routable from other nodes. */
export function validateEndpointIP(ip: string, field: string, errors: Errors): void {
  if (!validateIP(ip, field, errors)) return;
  const parsed = unmapIPv4(parseAddress(ip)!);
  if (parsed.value === 0n) errors.invalid(field, ip, `may not be unspecified (${ip})`);
  for (const [name, network] of unroutableNetworks)
    if (contains(network, parsed)) errors.invalid(field, ip, `may not be in the ${name}`);
}
