// IPv4 and IPv6 addresses and CIDRs as numbers. Parsing is as strict as Go's netip, so "010.0.0.1"
// is invalid.

export type Family = "IPv4" | "IPv6";

export interface Address {
  readonly family: Family;
  readonly value: bigint;
}

export interface Network {
  readonly family: Family;
  /** The first address. */
  readonly base: bigint;
  /** The prefix length in bits. */
  readonly prefix: number;
}

export const addressBits = (family: Family): 32 | 128 => (family === "IPv4" ? 32 : 128);

/** The family of a valid address or CIDR. */
export const familyOf = (text: string): Family => (text.includes(":") ? "IPv6" : "IPv4");

/** "192.0.2.1:443" or "[2001:db8::1]:443". */
export const joinHostPort = (host: string, port: number | string): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

const V4 = /^(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})\.(0|[1-9]\d{0,2})$/;

function v4(text: string): bigint | undefined {
  const found = V4.exec(text);
  if (!found) return undefined;
  let value = 0;
  for (let i = 1; i <= 4; i++) {
    const byte = Number(found[i]);
    if (byte > 255) return undefined;
    value = value * 256 + byte;
  }
  return BigInt(value);
}

function v6(text: string): bigint | undefined {
  let source = text;
  const embedded = /^(.*:)(\d+\.\d+\.\d+\.\d+)$/.exec(text);
  if (embedded) {
    const low = v4(embedded[2]!);
    if (low === undefined) return undefined;
    source = `${embedded[1]}${(low >> 16n).toString(16)}:${(low & 0xffffn).toString(16)}`;
  }
  const halves = source.split("::").map((half) => (half === "" ? [] : half.split(":")));
  const [head = [], tail = []] = halves;
  const missing = 8 - head.length - tail.length;
  if (halves.length > 2 || (halves.length === 2 ? missing < 1 : missing !== 0)) return undefined;
  const groups = [...head, ...Array<string>(missing).fill("0"), ...tail];
  if (!groups.every((g) => /^[0-9a-fA-F]{1,4}$/.test(g))) return undefined;
  return groups.reduce((n, g) => (n << 16n) | BigInt(`0x${g}`), 0n);
}

/** Parses an IP address; undefined if it is invalid. */
export function parseAddress(text: string): Address | undefined {
  const family = text.includes(":") ? "IPv6" : "IPv4";
  const value = family === "IPv6" ? v6(text) : v4(text);
  return value === undefined ? undefined : { family, value };
}

/** Whether an address is an IPv4-mapped IPv6 address, such as ::ffff:192.0.2.1. */
export const isIPv4Mapped = ({ family, value }: Address): boolean =>
  family === "IPv6" && value >> 32n === 0xffffn;

export const unmapIPv4 = (address: Address): Address =>
  isIPv4Mapped(address) ? { family: "IPv4", value: address.value & 0xffffffffn } : address;

/** Formats an address in its canonical form (RFC 5952). */
export function formatAddress({ family, value }: Address): string {
  if (family === "IPv4")
    return [24n, 16n, 8n, 0n].map((s) => String((value >> s) & 255n)).join(".");
  const groups = Array.from({ length: 8 }, (_, i) =>
    ((value >> BigInt(112 - 16 * i)) & 0xffffn).toString(16),
  );
  let longest = { at: -1, length: 1 };
  for (let i = 0; i < 8; i++) {
    let n = 0;
    while (i + n < 8 && groups[i + n] === "0") n++;
    if (n > longest.length) longest = { at: i, length: n };
  }
  if (longest.at < 0) return groups.join(":");
  return `${groups.slice(0, longest.at).join(":")}::${groups.slice(longest.at + longest.length).join(":")}`;
}

/** Returns the CIDR with the given prefix length that contains the address. */
export function networkOf({ family, value }: Address, prefix: number): Network {
  const host = BigInt(addressBits(family) - prefix);
  return { family, base: (value >> host) << host, prefix };
}

/**
 * Parses a CIDR and clears its host bits: "10.244.1.7/24" is 10.244.1.0/24. Throws a RangeError.
 */
export function parseNetwork(text: string): Network {
  const [ip = "", prefix = "", rest] = text.split("/");
  const address = parseAddress(ip);
  if (
    !address ||
    rest !== undefined ||
    !/^(0|[1-9]\d{0,2})$/.test(prefix) ||
    Number(prefix) > addressBits(address.family)
  )
    throw new RangeError(`invalid CIDR address: ${text}`);
  return networkOf(address, Number(prefix));
}

export const formatNetwork = ({ family, base, prefix }: Network): string =>
  `${formatAddress({ family, value: base })}/${prefix}`;

/** The number of addresses in a CIDR. */
export const addressCount = ({ family, prefix }: Network): bigint =>
  1n << BigInt(addressBits(family) - prefix);

/** The n-th address, 0 being the first. Throws a RangeError past the last. */
export function nthAddress(network: Network, n: bigint | number): Address {
  const offset = BigInt(n);
  if (offset < 0n || offset >= addressCount(network))
    throw new RangeError(`${formatNetwork(network)} has no address ${n}`);
  return { family: network.family, value: network.base + offset };
}

/**
 * Like `nthAddress`, for strings: the 10th address of "10.96.0.0/12" is "10.96.0.10". Throws a
 * RangeError.
 */
export const nthAddressInCidr = (network: string, n: number): string =>
  formatAddress(nthAddress(parseNetwork(network), n));

/** The n-th subnet with this prefix length. Throws a RangeError past the last. */
export function nthSubnet(network: Network, prefix: number, n: bigint | number): Network {
  const offset = BigInt(n) << BigInt(addressBits(network.family) - prefix);
  if (prefix < network.prefix || offset < 0n || offset >= addressCount(network))
    throw new RangeError(`${formatNetwork(network)} has no /${prefix} number ${n}`);
  return { family: network.family, base: network.base + offset, prefix };
}

/** The 4 or 16 bytes of an address, in network order. */
export const bytesOf = ({ family, value }: Address): Uint8Array =>
  Uint8Array.from({ length: addressBits(family) / 8 }, (_, i) =>
    Number((value >> BigInt(addressBits(family) - 8 - 8 * i)) & 255n),
  );

export const contains = (network: Network, { family, value }: Address): boolean =>
  family === network.family &&
  value >= network.base &&
  value < network.base + addressCount(network);

/** Whether `inner` is `outer` or a part of it. */
export const isSubnetOf = (inner: Network, outer: Network): boolean =>
  outer.prefix <= inner.prefix && contains(outer, { family: inner.family, value: inner.base });

export const overlaps = (a: Network, b: Network): boolean =>
  a.family === b.family &&
  networkOf({ family: a.family, value: a.base }, Math.min(a.prefix, b.prefix)).base ===
    networkOf({ family: b.family, value: b.base }, Math.min(a.prefix, b.prefix)).base;
