// Upstream's calicoctl reads a file into Go structs, and writes those. On the way, a zero value
// becomes an absent field, and a number that was given as text becomes a number.
import { parseAs } from "../../bgp/config/node.ts";

/** The fields whose zero value the CRDs would reject, or take for a setting. */
const omittedIfZero = new Set([
  ...["allowedUses", "blockSize", "ipipMode", "vxlanMode"],
  ...["asNumber", "listenPort", "sourceAddress", "ttlSecurity"],
  ...["cidr", "matchOperator", "source"],
  ...["interfaceName", "types", "nets", "notNets", "ports", "notPorts"],
  ...["selector", "notSelector", "namespaceSelector"],
  ...["natOutgoingAddress", "mac", "ipv4Gateway", "ipv6Gateway", "ipv4Address", "ipv6Address"],
  ...["ipv4IPIPTunnelAddr", "ipv4VXLANTunnelAddr", "ipv6VXLANTunnelAddr"],
  ...["vxlanTunnelMACAddr", "vxlanTunnelMACAddrV6", "interfaceIPv4Address", "interfaceIPv6Address"],
]);

const asFields = ["asNumber", "localASNumber", "asPathPrefix", "prefix"];
/** Their keys are the user's, or those of HTTP rules. */
const freeFormFields = ["metadata", "labels", "labelsToApply", "http"];

const isZero = (value: unknown): boolean =>
  value === "" || value === 0 || (Array.isArray(value) && value.length === 0);

function convert(value: unknown, field: string, zero: null | undefined): unknown {
  // On etcd, upstream accepts a CIDR twice, as in merged block lists. The schema has sets.
  if (Array.isArray(value) && /^(nets|notNets)$/.test(field)) return [...new Set(value)];
  if (Array.isArray(value)) return value.map((item) => convert(item, field, undefined));
  if (typeof value === "string") {
    if (asFields.includes(field)) return parseAs(value);
    return /^(protocol|notProtocol)$/.test(field) && /^\d+$/.test(value) ? Number(value) : value;
  }
  if (typeof value !== "object" || value === null || freeFormFields.includes(field)) return value;
  const entries = Object.entries(value).map(([name, inner]) => [
    name,
    omittedIfZero.has(name) && isZero(inner) ? zero : convert(inner, name, zero),
  ]);
  return Object.fromEntries(entries.filter(([, inner]) => inner !== undefined));
}

/**
 * Returns a spec as upstream's client would send it. Throws a RangeError for an invalid AS number.
 * @param isPatch whether it is part of a merge patch, in which a zero value removes the field
 */
export const asGoWrites = (spec: unknown, isPatch: boolean): unknown =>
  convert(spec, "spec", isPatch ? null : undefined);
