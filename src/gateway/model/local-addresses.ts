// SSRF protection. The gateway runs in the host network, so a backend must not point to a host-only
// address, such as loopback or a cloud metadata service. The API server refuses such addresses in
// EndpointSlices.
import { contains, parseAddress, parseNetwork, unmapIPv4 } from "../../api/rules/ip.ts";

const localNetworks = [
  ["0.0.0.0/8", "127.0.0.0/8", "::/96"],
  ["169.254.0.0/16", "fe80::/10", "64:ff9b::169.254.0.0/112"],
  ["224.0.0.0/4", "ff00::/8"],
  // The metadata services of AWS over IPv6, and of Alibaba Cloud, are not link-local.
  ["fd00:ec2::/32", "100.100.100.200/32"],
].flatMap((networks) => networks.map(parseNetwork));

/**
 * Whether an address is in `localNetworks`. Also true if the text is not a plain IP address, such
 * as "fe80::1%eth0".
 */
export function isLocalAddress(text: string): boolean {
  const address = parseAddress(text);
  return !address || localNetworks.some((network) => contains(network, unmapIPv4(address)));
}

export const isLocalhost = (host: string): boolean => /(^|\.)localhost$/.test(host);

/** Whether a host is known to be local without a lookup. */
export const isLocalName = (host: string): boolean =>
  parseAddress(host) ? isLocalAddress(host) : isLocalhost(host);
