// Parses the addresses, ports and protocols in Calico's resources. Each parser throws a RangeError.
import { addressBits, type Network, networkOf, parseAddress, parseNetwork } from "./ip.ts";

/** A port range, or a named port. */
export type PortMatch = { readonly first: number; readonly last: number } | string;

export const protocols: Readonly<Record<string, number>> = {
  icmp: 1,
  tcp: 6,
  udp: 17,
  icmpv6: 58,
  sctp: 132,
  udplite: 136,
};

/** Parses a CIDR such as "10.0.0.0/8", or a single IP address. */
export function network(text: string): Network {
  const address = parseAddress(text);
  return address ? networkOf(address, addressBits(address.family)) : parseNetwork(text);
}

export const MAX_PORT = 65_535;

/** Parses a port number (80 or "80"), a range ("80:90") or a named port. */
export function portMatch(port: number | string): PortMatch {
  const range = /^(\d+)(?::(\d+))?$/.exec(String(port));
  // Restrict the characters of a named port, because it becomes part of an nftables set name.
  if (!range && /^[-\w.]{1,128}$/.test(String(port))) return String(port);
  if (!range) throw new RangeError(`invalid port ${JSON.stringify(port)}`);
  const [first, last] = [Number(range[1]), Number(range[2] ?? range[1])];
  if (first > last || last > MAX_PORT)
    throw new RangeError(`invalid port range ${JSON.stringify(port)}`);
  return { first, last };
}

export function protocolOf(name: number | string): number {
  const key = String(name).toLowerCase();
  if (Object.hasOwn(protocols, key)) return protocols[key]!;
  if (!/^\d{1,3}$/.test(key) || Number(key) > 255)
    throw new RangeError(`invalid protocol ${JSON.stringify(name)}`);
  return Number(key);
}
