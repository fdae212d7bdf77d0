// Warnings for non-canonical IP addresses and CIDRs (k8s.io/apimachinery/pkg/util/validation,
// GetWarningsForIP and GetWarningsForCIDR).

import type { FeatureGates } from "../features/gates.ts";
import {
  addressBits,
  type Family,
  formatAddress,
  formatNetwork,
  isIPv4Mapped,
  parseAddress,
  parseNetwork,
  unmapIPv4,
} from "../rules/ip.ts";
import { isCIDR } from "../validation/addresses.ts";

const SOON_INVALID = "will be considered invalid in a future Kubernetes release";

/**
 * Adapts an IP or CIDR warning to the cluster's version. From 1.36 on, it says "is invalid" instead
 * of "will be considered invalid".
 */
export const rewordForVersion = (warning: string, gates: FeatureGates): string =>
  gates.has("NonStandardIPInvalid") ? warning.replace(SOON_INVALID, "is invalid") : warning;

export function ipWarnings(field: string, text: string): string[] {
  const standard = parseAddress(text);
  // A Service's loadBalancerIP is not validated, so it can have leading zeros.
  const address = standard ?? parseAddress(text.replace(/\b0+(?=\d)/g, ""));
  if (!address) return [];
  const canonical = formatAddress(unmapIPv4(address));
  if (!standard || isIPv4Mapped(address))
    return [
      `${field}: non-standard IP address ${JSON.stringify(text)} ${SOON_INVALID}: use ${JSON.stringify(canonical)}`,
    ];
  if (canonical === text) return [];
  return [
    `${field}: IPv6 address ${JSON.stringify(text)} should be in RFC 5952 canonical format (${JSON.stringify(canonical)})`,
  ];
}

const isV6 = (family: Family) => family === "IPv6";

export function cidrWarnings(field: string, text: string): string[] {
  const address = parseAddress(text.split("/")[0] ?? "");
  // A Service's source ranges may be padded with spaces.
  if (!address || !isCIDR(text)) return [];
  const network = parseNetwork(text);
  const [value, canonical] = [JSON.stringify(text), JSON.stringify(formatNetwork(network))];
  const found: string[] = [];
  if (network.base !== address.value) {
    const single = JSON.stringify(`${formatAddress(address)}/${addressBits(address.family)}`);
    found.push(
      `${field}: CIDR value ${value} is ambiguous in this context (should be ${canonical} or ${single}?)`,
    );
  }
  if (isIPv4Mapped(address))
    found.push(
      `${field}: non-standard CIDR value ${value} ${SOON_INVALID}: use ${JSON.stringify(`${formatAddress(unmapIPv4(address))}/${network.prefix - 96}`)}`,
    );
  if (found.length === 0 && isV6(address.family) && value !== canonical)
    found.push(
      `${field}: IPv6 CIDR value ${value} should be in RFC 5952 canonical format (${canonical})`,
    );
  return found;
}
