// Encodes the rtnetlink(7) messages that set up a pod's network. Pure.
import {
  type Address,
  addressBits,
  bytesOf,
  type Family,
  type Network,
} from "../../../api/rules/ip.ts";
import { attribute, type Request } from "../../../platform/linux/netlink.ts";

const RTM_NEWLINK = 16;
const RTM_DELLINK = 17;
const RTM_GETLINK = 18;
const RTM_SETLINK = 19;
const RTM_NEWADDR = 20;
const RTM_NEWROUTE = 24;
const NLM_F_EXCL = 0x200;
const NLM_F_CREATE = 0x400;
const NEW = NLM_F_CREATE | NLM_F_EXCL;

const AF_BRIDGE = 7;
const af = { IPv4: 2, IPv6: 10 } as const satisfies Record<Family, number>;
const IFF_UP = 1;
const Ifla = {
  address: 1,
  name: 3,
  mtu: 4,
  master: 10,
  portInfo: 12,
  info: 18,
  namespace: 28,
} as const;
const InfoAttribute = { kind: 1, data: 2 } as const;
const VETH_INFO_PEER = 1;
const BRPORT_HAIRPIN = 4;
const Ifa = { address: 1, local: 2, broadcast: 4, flags: 8 } as const;
/** Skips duplicate address detection, because IPAM guarantees uniqueness. */
const IFA_F_NODAD = 2;
const Rta = { dst: 1, oif: 4, gateway: 5 } as const;
const RT_TABLE_MAIN = 254;
const RTPROT_BOOT = 3;
const RTN_UNICAST = 1;

const u32 = (n: number): Uint8Array => new Uint8Array(Uint32Array.of(n).buffer);
const text = (value: string): Buffer => Buffer.from(`${value}\0`);

/** struct ifinfomsg */
function link({
  index = 0,
  family = 0,
  up = false,
}: {
  index?: number;
  family?: number;
  up?: boolean;
}): Buffer {
  const head = Buffer.alloc(16);
  head.writeUInt8(family, 0);
  head.writeInt32LE(index, 4);
  head.writeUInt32LE(up ? IFF_UP : 0, 8);
  head.writeUInt32LE(up ? IFF_UP : 0, 12);
  return head;
}

const mtuOf = (mtu: number | undefined) => (mtu ? [attribute(Ifla.mtu, u32(mtu))] : []);

export const getLink = (name: string): Request => ({
  type: RTM_GETLINK,
  flags: 0,
  body: Buffer.concat([link({}), attribute(Ifla.name, text(name))]),
});

export interface Link {
  index: number;
  /** The MAC address, formatted as in `ip link`. */
  mac: string;
  kind: string | undefined;
}

function* attributesOf(bytes: Buffer): Generator<[type: number, value: Buffer]> {
  for (let at = 0; at + 4 <= bytes.length;) {
    const length = bytes.readUInt16LE(at);
    if (length < 4) return;
    yield [bytes.readUInt16LE(at + 2) & 0x3fff, bytes.subarray(at + 4, at + length)];
    at += (length + 3) & ~3;
  }
}

/** @param body the payload of the kernel's response to `getLink` */
export function decodeLink(body: Buffer): Link {
  const attributes = new Map(attributesOf(body.subarray(16)));
  const kind = new Map(attributesOf(attributes.get(Ifla.info) ?? Buffer.alloc(0))).get(
    InfoAttribute.kind,
  );
  return {
    index: body.readInt32LE(4),
    mac: [...(attributes.get(Ifla.address) ?? [])]
      .map((byte) => byte.toString(16).padStart(2, "0"))
      .join(":"),
    kind: kind?.toString().replace(/\0.*$/s, ""),
  };
}

/** An explicit MAC keeps the bridge's address stable as ports are added. */
export const addBridge = (name: string, mac: Uint8Array, mtu?: number): Request => ({
  type: RTM_NEWLINK,
  flags: NEW,
  body: Buffer.concat([
    link({ up: true }),
    attribute(Ifla.name, text(name)),
    attribute(Ifla.address, mac),
    ...mtuOf(mtu),
    attribute(Ifla.info, attribute(InfoAttribute.kind, text("bridge"))),
  ]),
});

export interface VethPair {
  host: string;
  ifName: string;
  mac: Uint8Array;
  /** A file descriptor of the pod's network namespace. */
  namespace: number;
  /** Index of the bridge that the host's end belongs to. */
  bridge: number;
  mtu?: number | undefined;
}

/** Creates a veth pair with both ends down. */
export function addVethPair({ host, ifName, mac, namespace, bridge, mtu }: VethPair): Request {
  const peer = Buffer.concat([
    link({}),
    attribute(Ifla.name, text(ifName)),
    attribute(Ifla.address, mac),
    ...mtuOf(mtu),
    attribute(Ifla.namespace, u32(namespace)),
  ]);
  const info = [
    attribute(InfoAttribute.kind, text("veth")),
    attribute(InfoAttribute.data, attribute(VETH_INFO_PEER, peer)),
  ];
  const attributes = [
    attribute(Ifla.name, text(host)),
    ...mtuOf(mtu),
    attribute(Ifla.master, u32(bridge)),
    attribute(Ifla.info, ...info),
  ];
  return { type: RTM_NEWLINK, flags: NEW, body: Buffer.concat([link({}), ...attributes]) };
}

export const deleteLink = (name: string): Request => ({
  type: RTM_DELLINK,
  flags: 0,
  body: Buffer.concat([link({}), attribute(Ifla.name, text(name))]),
});

export const linkUp = (index: number): Request => ({
  type: RTM_NEWLINK,
  flags: 0,
  body: link({ index, up: true }),
});

/** Enables hairpin mode on a bridge port, so that a pod can reach itself through its Service. */
export const hairpin = (index: number): Request => ({
  type: RTM_SETLINK,
  flags: 0,
  body: Buffer.concat([
    link({ index, family: AF_BRIDGE }),
    attribute(Ifla.portInfo | 0x8000, attribute(BRPORT_HAIRPIN, Uint8Array.of(1))),
  ]),
});

export function addAddress(index: number, address: Address, { prefix, base }: Network): Request {
  const head = Buffer.alloc(8);
  head.writeUInt8(af[address.family], 0);
  head.writeUInt8(prefix, 1);
  head.writeUInt32LE(index, 4);
  const bytes = bytesOf(address);
  const broadcast = {
    family: address.family,
    value: base + (1n << BigInt(addressBits(address.family) - prefix)) - 1n,
  };
  const familyAttribute =
    address.family === "IPv4"
      ? attribute(Ifa.broadcast, bytesOf(broadcast))
      : attribute(Ifa.flags, u32(IFA_F_NODAD));
  return {
    type: RTM_NEWADDR,
    flags: NEW,
    body: Buffer.concat([
      head,
      attribute(Ifa.local, bytes),
      attribute(Ifa.address, bytes),
      familyAttribute,
    ]),
  };
}

export function addRoute(index: number, to: Network, gateway: Address): Request {
  const head = Buffer.from([
    af[to.family],
    to.prefix,
    0,
    0,
    RT_TABLE_MAIN,
    RTPROT_BOOT,
    0,
    RTN_UNICAST,
    0,
    0,
    0,
    0,
  ]);
  const dst =
    to.prefix === 0 ? [] : [attribute(Rta.dst, bytesOf({ family: to.family, value: to.base }))];
  const nextHop = [attribute(Rta.gateway, bytesOf(gateway)), attribute(Rta.oif, u32(index))];
  return { type: RTM_NEWROUTE, flags: NEW, body: Buffer.concat([head, ...dst, ...nextHop]) };
}
