// Encodes and decodes rtnetlink(7) route messages.
import { type Family, families, familyAddressBits } from "../model/family.ts";
import type { Target } from "../rib/fib.ts";
import type { Gateway } from "../rib/hops.ts";

export const RTM_GETLINK = 18;
export const RTM_NEWROUTE = 24;
export const RTM_DELROUTE = 25;
export const RTM_GETROUTE = 26;
export const NLM_F_REPLACE = 0x100;
export const NLM_F_EXCL = 0x200;
export const NLM_F_CREATE = 0x400;

const af = [2, 10] as const;
const RT_TABLE_MAIN = 254;
const RT_SCOPE_UNIVERSE = 0;
const RTN_UNICAST = 1;
const RTN_BLACKHOLE = 6;
/** Returns the matching table entry instead of the resolved route. */
const RTM_F_FIB_MATCH = 0x2000;
const Rta = { dst: 1, oif: 4, gateway: 5, priority: 6, multipath: 9, table: 15, via: 18 } as const;
const IFLA_IFNAME = 3;

const u32 = (n: number) => [n & 0xff, (n >>> 8) & 0xff, (n >>> 16) & 0xff, n >>> 24];

/** Encodes an attribute, padded to a multiple of four bytes. */
function attribute(type: number, value: ArrayLike<number>): number[] {
  const length = 4 + value.length;
  const bytes = [length & 0xff, length >> 8, type, 0];
  for (let i = 0; i < value.length; i++) bytes.push(value[i]!);
  while (bytes.length % 4 !== 0) bytes.push(0);
  return bytes;
}

/**
 * Encodes a gateway as RTA_GATEWAY, or as RTA_VIA if its address family differs from the route's.
 */
const gateway = (family: Family, address: Uint8Array) =>
  address.length === familyAddressBits[family] / 8
    ? attribute(Rta.gateway, address)
    : attribute(Rta.via, [af[address.length === 4 ? 0 : 1], 0, ...address]);

const nextHop = (family: Family, { gateway: address, link }: Gateway) => {
  const attributes = gateway(family, address);
  const length = 8 + attributes.length;
  return [length & 0xff, length >> 8, 0, 0, ...u32(link), ...attributes];
};

/** Encodes the rtmsg of a query. Zero fields match anything. */
const queryHeader = (
  family: Family,
  length: number,
  table: number,
  protocol: number,
  flags = 0,
) => [...[af[family], length, 0, 0, table, protocol, 0, 0], ...u32(flags)];

/** Encodes the priority and gateway attributes, which many routes share. */
export const encodeTarget = (family: Family, { priority, gateways }: Target): Uint8Array =>
  Uint8Array.from([
    ...attribute(Rta.priority, u32(priority)),
    ...(gateways.length === 0
      ? []
      : gateways.length === 1
        ? [...gateway(family, gateways[0]!.gateway), ...attribute(Rta.oif, u32(gateways[0]!.link))]
        : attribute(
            Rta.multipath,
            gateways.flatMap((hop) => nextHop(family, hop)),
          )),
  ]);

/** Encodes a route message without the netlink header. `target` comes from encodeTarget(). */
export function encodeRoute(
  family: Family,
  address: Uint8Array,
  length: number,
  protocol: number,
  target: Uint8Array,
  isBlackhole: boolean,
) {
  const headerLength = 12 + 4 + address.length;
  const body = new Uint8Array(headerLength + target.length);
  body[0] = af[family];
  body[1] = length;
  body[4] = RT_TABLE_MAIN;
  body[5] = protocol;
  body[6] = RT_SCOPE_UNIVERSE;
  body[7] = isBlackhole ? RTN_BLACKHOLE : RTN_UNICAST;
  body[12] = 4 + address.length;
  body[14] = Rta.dst;
  body.set(address, 16);
  body.set(target, headerLength);
  return body;
}

/** Builds a dump request for one protocol's routes. */
export const encodeRouteDump = (family: Family, protocol: number): Uint8Array =>
  Uint8Array.from(queryHeader(family, 0, RT_TABLE_MAIN, protocol));

/** Builds a route lookup for an address. */
export const encodeRouteLookup = (address: Uint8Array): Uint8Array => {
  const family = address.length === 4 ? 0 : 1;
  return Uint8Array.from([
    ...queryHeader(family, familyAddressBits[family], 0, 0, RTM_F_FIB_MATCH),
    ...attribute(Rta.dst, address),
  ]);
};

export interface KernelRoute {
  family: Family;
  address: Uint8Array;
  length: number;
  protocol: number;
  isUnicast: boolean;
  isBlackhole: boolean;
  priority: number;
  table: number;
  /** `gateway` is undefined for a directly connected route. */
  gateways: { gateway: Uint8Array | undefined; link: number }[];
}

function* attributes(bytes: Buffer): Generator<{ type: number; value: Buffer }> {
  for (let at = 0; at + 4 <= bytes.length;) {
    const length = bytes.readUInt16LE(at);
    if (length < 4) return;
    yield { type: bytes.readUInt16LE(at + 2) & 0x3fff, value: bytes.subarray(at + 4, at + length) };
    at += (length + 3) & ~3;
  }
}

/**
 * Returns undefined if the route's family is neither AF_INET nor AF_INET6, as for a multicast
 * route.
 */
export function decodeRoute(body: Buffer): KernelRoute | undefined {
  const family = families.find((f) => af[f] === body[0]);
  if (family === undefined) return undefined;
  const route: KernelRoute = {
    family,
    address: new Uint8Array(familyAddressBits[family] / 8),
    length: body[1]!,
    protocol: body[5]!,
    isUnicast: body[7] === RTN_UNICAST,
    isBlackhole: body[7] === RTN_BLACKHOLE,
    priority: 0,
    table: body[4]!,
    gateways: [],
  };
  const hop = { gateway: undefined as Uint8Array | undefined, link: 0 };
  for (const { type, value } of attributes(body.subarray(12))) {
    if (type === Rta.dst) route.address = Uint8Array.from(value);
    else if (type === Rta.priority) route.priority = value.readUInt32LE(0);
    else if (type === Rta.table) route.table = value.readUInt32LE(0);
    else if (type === Rta.oif) hop.link = value.readUInt32LE(0);
    else if (type === Rta.gateway) hop.gateway = Uint8Array.from(value);
    else if (type === Rta.via) hop.gateway = Uint8Array.from(value.subarray(2));
    else if (type === Rta.multipath) route.gateways = nextHops(value);
  }
  if (hop.link !== 0) route.gateways.push(hop);
  return route;
}

function nextHops(value: Buffer): KernelRoute["gateways"] {
  const found: KernelRoute["gateways"] = [];
  for (let at = 0; at + 8 <= value.length;) {
    const length = value.readUInt16LE(at);
    if (length < 8) break;
    const link = value.readUInt32LE(at + 4);
    let address: Uint8Array | undefined;
    for (const { type, value: v } of attributes(value.subarray(at + 8, at + length))) {
      if (type === Rta.gateway) address = Uint8Array.from(v);
      else if (type === Rta.via) address = Uint8Array.from(v.subarray(2));
    }
    found.push({ gateway: address, link });
    at += (length + 3) & ~3;
  }
  return found;
}

/** A link's index and name. */
export function decodeLink(body: Buffer): { index: number; name: string } {
  let name = "";
  for (const { type, value } of attributes(body.subarray(16)))
    if (type === IFLA_IFNAME) name = value.toString("utf8", 0, value.length - 1);
  return { index: body.readUInt32LE(4), name };
}
