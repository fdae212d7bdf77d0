// Parses an nft set or map definition into encoders for its keys and values.
import {
  addressBits,
  addressCount,
  bytesOf,
  type Family,
  networkOf,
  parseAddress,
} from "../api/rules/ip.ts";

/** One field of a concatenation. `encode` returns undefined for invalid text. */
interface Field {
  readonly length: number;
  encode(text: string): Uint8Array | undefined;
}

export interface SetType {
  readonly key: readonly Field[];
  /** The IP family of a set with `flags interval`; undefined for a set of exact keys. */
  readonly interval: Family | undefined;
  /** Undefined for a set. */
  readonly value: "verdict" | readonly Field[] | undefined;
}

/**
 * Parses an IPv4 address, or returns -1. Avoids BigInt, which takes seconds for 100,000 addresses.
 */
function parseIPv4(text: string): number {
  const found = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/.exec(text);
  if (!found) return -1;
  let value = 0;
  for (let i = 1; i <= 4; i++) {
    const byte = Number(found[i]);
    if (byte > 255) return -1;
    value = value * 256 + byte;
  }
  return value;
}

const bytesOfV4 = (value: number) => Uint8Array.of(value >>> 24, value >>> 16, value >>> 8, value);

const addressField = (family: Family): Field => ({
  length: family === "IPv4" ? 4 : 16,
  encode: (text) => {
    if (family === "IPv4") return parseIPv4(text) === -1 ? undefined : bytesOfV4(parseIPv4(text));
    const address = parseAddress(text);
    return address?.family === family ? bytesOf(address) : undefined;
  },
});

const numberOf = (text: string, max: number): number | undefined => {
  const n = /^\d+$/.test(text) ? Number(text) : Number.NaN;
  return n <= max ? n : undefined;
};

/** IP protocol numbers. */
const protocols: Readonly<Record<string, number>> = {
  icmp: 1,
  tcp: 6,
  udp: 17,
  dccp: 33,
  "ipv6-icmp": 58,
  sctp: 132,
  udplite: 136,
};
const protocol: Field = {
  length: 1,
  encode: (text) => {
    const n = protocols[text] ?? numberOf(text, 255);
    return n === undefined ? undefined : Uint8Array.of(n);
  },
};

const port: Field = {
  length: 2,
  encode: (text) => {
    const n = numberOf(text, 65_535);
    return n === undefined ? undefined : Uint8Array.of(n >> 8, n & 255);
  },
};

const link: Field = {
  length: 16,
  encode: (text) => {
    const name = Buffer.from(/^"([^"*\\]+)"$/.exec(text)?.[1] ?? "");
    return name.length === 0 || name.length > 15 ? undefined : Buffer.concat([name], 16);
  },
};

/** The values of numgen and jhash are in host byte order. */
const count: Field = {
  length: 4,
  encode: (text) => {
    const n = numberOf(text, 0xffff_ffff);
    return n === undefined ? undefined : new Uint8Array(Uint32Array.of(n).buffer);
  },
};

/**
 * The field encoder for each nft data type (`type ipv4_addr`) and expression (`typeof ip saddr`).
 */
const fieldTypes: Readonly<Record<string, Field>> = {
  ipv4_addr: addressField("IPv4"),
  "ip saddr": addressField("IPv4"),
  "ip daddr": addressField("IPv4"),
  ipv6_addr: addressField("IPv6"),
  "ip6 saddr": addressField("IPv6"),
  "ip6 daddr": addressField("IPv6"),
  inet_proto: protocol,
  "meta l4proto": protocol,
  inet_service: port,
  "th sport": port,
  "th dport": port,
  "meta cpu": count,
  ifname: link,
};

function fieldsOf(text: string): Field[] | undefined {
  const found = text
    .split(" . ")
    .flatMap(
      (name) => fieldTypes[name] ?? (/^numgen (random|inc) mod \d+$/.test(name) ? count : []),
    );
  return found.length === text.split(" . ").length ? found : undefined;
}

/** Returns undefined for a definition that needs the nft program. */
export function setTypeOf(definition: string): SetType | undefined {
  const found =
    /^\{ (?:type|typeof) ([^:;]+?)(?: : ([^:;]+))?;((?: flags interval;| size \d+;| elements = \{[^}]*\};)*) \}$/.exec(
      definition,
    );
  if (!found) return undefined;
  const key = fieldsOf(found[1]!);
  const value = found[2] === undefined || found[2] === "verdict" ? found[2] : fieldsOf(found[2]);
  if (!key || (found[2] !== undefined && value === undefined)) return undefined;
  const isInterval = found[3]!.includes(" flags interval;");
  const interval =
    key[0] === fieldTypes.ipv4_addr ? "IPv4" : key[0] === fieldTypes.ipv6_addr ? "IPv6" : undefined;
  if (isInterval && (key.length > 1 || interval === undefined)) return undefined;
  return { key, interval: isInterval ? interval : undefined, value };
}

const padded = (length: number) => (length + 3) & ~3;

/** Each field of a concatenation is aligned to four bytes. */
export function encodeFields(fields: readonly Field[], text: string): Uint8Array | undefined {
  if (fields.length === 1) return fields[0]!.encode(text);
  const texts = text.split(" . ");
  if (texts.length !== fields.length) return undefined;
  const bytes = new Uint8Array(fields.reduce((sum, field) => sum + padded(field.length), 0));
  let at = 0;
  for (let i = 0; i < fields.length; i++) {
    const field = fields[i]!.encode(texts[i]!);
    if (!field) return undefined;
    bytes.set(field, at);
    at += padded(field.length);
  }
  return bytes;
}

/** An interval's first address, and the address after its last unless that overflows. */
export function intervalBounds(
  family: Family,
  text: string,
): readonly [Uint8Array, Uint8Array?] | undefined {
  const [ip = "", length] = text.split("/");
  const width = addressBits(family);
  const prefix = length === undefined ? width : numberOf(length, width);
  if (prefix === undefined) return undefined;
  if (family === "IPv4") {
    const value = parseIPv4(ip);
    const size = 2 ** (32 - prefix);
    const next = value - (value % size) + size;
    return value === -1
      ? undefined
      : next < 2 ** 32
        ? [bytesOfV4(next - size), bytesOfV4(next)]
        : [bytesOfV4(next - size)];
  }
  const address = parseAddress(ip);
  if (address?.family !== family) return undefined;
  const network = networkOf(address, prefix);
  const first = { family, value: network.base };
  const next = { family, value: network.base + addressCount(network) };
  return next.value >> BigInt(width) === 0n ? [bytesOf(first), bytesOf(next)] : [bytesOf(first)];
}
