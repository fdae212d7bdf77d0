// Encodes WireGuard's generic netlink messages (linux/wireguard.h), and computes those that bring a
// device to the desired state.
import {
  bytesOf,
  type Family,
  formatAddress,
  formatNetwork,
  parseAddress,
  parseNetwork,
} from "../../api/rules/ip.ts";
import { attribute } from "../../platform/linux/netlink.ts";
import { publicKeyOf } from "./keys.ts";

export interface Endpoint {
  /** In canonical form. */
  host: string;
  port: number;
}

export interface WireGuardPeer {
  publicKey: string;
  presharedKey: string | undefined;
  endpoint: Endpoint | undefined;
  /** Seconds between keepalives; 0 for none. */
  keepalive: number;
  /** CIDRs in canonical form. */
  allowedIPs: readonly string[];
}

export interface WireGuardConfig {
  privateKey: string;
  port: number;
  peers: readonly WireGuardPeer[];
}

export interface DeviceState {
  publicKey: string | undefined;
  port: number;
  /** By public key. `lastHandshake` is in seconds since 1970, and 0 for never. */
  peers: Map<string, WireGuardPeer & { lastHandshake: number }>;
}

const Command = { get: 0, set: 1 } as const;
const Device = { name: 2, privateKey: 3, publicKey: 4, port: 6, peers: 8 } as const;
const Peer = {
  publicKey: 1,
  presharedKey: 2,
  flags: 3,
  endpoint: 4,
  keepalive: 5,
  lastHandshake: 6,
  allowedIPs: 9,
} as const;
const PeerFlag = { remove: 1, replaceAllowedIPs: 2 } as const;
const AllowedIP = { family: 1, address: 2, prefix: 3 } as const;
const addressFamilies: Record<Family, number> = { IPv4: 2, IPv6: 10 };
const NLA_F_NESTED = 0x8000;
/** Bytes of genlmsghdr. */
const HEADER = 4;
/** Seconds after a handshake for which its session is valid (REJECT_AFTER_TIME). */
const SESSION_LIFETIME = 180;

const u16 = (n: number): Uint8Array => new Uint8Array(Uint16Array.of(n).buffer);
const u32 = (n: number): Uint8Array => new Uint8Array(Uint32Array.of(n).buffer);
const keyBytes = (key: string | undefined): Buffer =>
  key ? Buffer.from(key, "base64") : Buffer.alloc(32);
const keyText = (bytes: Buffer | undefined): string | undefined =>
  bytes?.some(Boolean) ? bytes.toString("base64") : undefined;
const nested = (type: number, ...values: Uint8Array[]): Buffer =>
  attribute(type | NLA_F_NESTED, ...values);

function* attributes(bytes: Buffer = Buffer.alloc(0)): Generator<[type: number, value: Buffer]> {
  for (let at = 0; at + 4 <= bytes.length; at += (bytes.readUInt16LE(at) + 3) & ~3)
    yield [
      bytes.readUInt16LE(at + 2) & 0x3fff,
      bytes.subarray(at + 4, at + bytes.readUInt16LE(at)),
    ];
}

const members = (list: Buffer | undefined): Map<number, Buffer>[] =>
  [...attributes(list)].map(([, value]) => new Map(attributes(value)));

/** The attributes of a generic netlink message. */
export const attributesOf = (body: Buffer): Map<number, Buffer> =>
  new Map(attributes(body.subarray(HEADER)));

const addressText = (bytes: Buffer): string =>
  formatAddress({
    family: bytes.length === 4 ? "IPv4" : "IPv6",
    value: BigInt(`0x${bytes.toString("hex")}`),
  });

function encodeEndpoint({ host, port }: Endpoint): Buffer {
  const address = parseAddress(host)!;
  const socket = Buffer.alloc(address.family === "IPv4" ? 16 : 28);
  socket.set(u16(addressFamilies[address.family]));
  socket.writeUInt16BE(port, 2);
  socket.set(bytesOf(address), address.family === "IPv4" ? 4 : 8);
  return socket;
}

const decodeEndpoint = (socket: Buffer): Endpoint => ({
  host: addressText(socket.length === 16 ? socket.subarray(4, 8) : socket.subarray(8, 24)),
  port: socket.readUInt16BE(2),
});

function encodeAllowedIP(cidr: string): Buffer {
  const { family, base, prefix } = parseNetwork(cidr);
  return nested(
    0,
    attribute(AllowedIP.family, u16(addressFamilies[family])),
    attribute(AllowedIP.address, bytesOf({ family, value: base })),
    attribute(AllowedIP.prefix, Uint8Array.of(prefix)),
  );
}

const message = (command: number, name: string, ...rest: Buffer[]): Buffer =>
  Buffer.concat([
    Uint8Array.of(command, 1, 0, 0),
    attribute(Device.name, Buffer.from(`${name}\0`)),
    ...rest,
  ]);

const peerMessage = (name: string, publicKey: string, flags: number, ...rest: Buffer[]): Buffer =>
  message(
    Command.set,
    name,
    nested(
      Device.peers,
      nested(
        0,
        attribute(Peer.publicKey, keyBytes(publicKey)),
        attribute(Peer.flags, u32(flags)),
        ...rest,
      ),
    ),
  );

export const getDevice = (name: string): Buffer => message(Command.get, name);

/**
 * Decodes the responses to `getDevice`. The kernel may split one peer's allowed IPs across several
 * messages.
 */
export function decodeDevice(answers: readonly Buffer[]): DeviceState {
  const [first, ...more] = answers.map(attributesOf);
  const peers: DeviceState["peers"] = new Map();
  for (const peer of [first, ...more].flatMap((answer) => members(answer?.get(Device.peers)))) {
    const publicKey = peer.get(Peer.publicKey)!.toString("base64");
    const endpoint = peer.get(Peer.endpoint);
    const known = peers.get(publicKey) ?? {
      publicKey,
      presharedKey: keyText(peer.get(Peer.presharedKey)),
      endpoint: endpoint && decodeEndpoint(endpoint),
      keepalive: peer.get(Peer.keepalive)?.readUInt16LE() ?? 0,
      lastHandshake: Number(peer.get(Peer.lastHandshake)?.readBigInt64LE() ?? 0),
      allowedIPs: [],
    };
    const cidrs = members(peer.get(Peer.allowedIPs)).map((ip) =>
      formatNetwork(
        parseNetwork(`${addressText(ip.get(AllowedIP.address)!)}/${ip.get(AllowedIP.prefix)![0]}`),
      ),
    );
    peers.set(publicKey, { ...known, allowedIPs: [...known.allowedIPs, ...cidrs] });
  }
  return {
    publicKey: keyText(first?.get(Device.publicKey)),
    port: first?.get(Device.port)?.readUInt16LE() ?? 0,
    peers,
  };
}

export interface Change {
  /** A description for the log, which contains no secret. */
  description: string;
  body: Buffer;
}

const sameEndpoint = (a: Endpoint | undefined, b: Endpoint | undefined): boolean =>
  a?.host === b?.host && a?.port === b?.port;

/**
 * Returns the netlink messages that bring a device's key, port and peers to the desired state.
 *
 * The kernel learns the endpoint of a peer behind NAT from its packets. That endpoint is kept while
 * the session is valid, unless the peer has published another one.
 *
 * @param previous the peers that were wanted at the last call
 * @param now seconds since 1970
 */
export function configChanges(
  name: string,
  desired: WireGuardConfig,
  found: DeviceState,
  previous: readonly WireGuardPeer[],
  now: number,
): Change[] {
  const changes: Change[] = [];
  if (
    found.publicKey !== publicKeyOf(desired.privateKey) ||
    (desired.port !== 0 && found.port !== desired.port)
  ) {
    const body = message(
      Command.set,
      name,
      attribute(Device.privateKey, keyBytes(desired.privateKey)),
      attribute(Device.port, u16(desired.port)),
    );
    changes.push({ description: `set the key and UDP port ${desired.port} of ${name}`, body });
  }
  const keys = new Set(desired.peers.map(({ publicKey }) => publicKey));
  for (const key of found.peers.keys())
    if (!keys.has(key))
      changes.push({
        description: `remove peer ${key} from ${name}`,
        body: peerMessage(name, key, PeerFlag.remove),
      });
  const published = new Map(previous.map(({ publicKey, endpoint }) => [publicKey, endpoint]));
  for (const { publicKey, presharedKey, endpoint, keepalive, allowedIPs } of desired.peers) {
    const current = found.peers.get(publicKey);
    const hasMoved = !sameEndpoint(published.get(publicKey) ?? endpoint, endpoint);
    const isLive = current !== undefined && now - current.lastHandshake < SESSION_LIFETIME;
    const setsEndpoint =
      endpoint && !sameEndpoint(current?.endpoint, endpoint) && (hasMoved || !isLive);
    const isSame =
      current &&
      current.presharedKey === presharedKey &&
      current.keepalive === keepalive &&
      current.allowedIPs.toSorted().join() === allowedIPs.toSorted().join();
    if (isSame && !setsEndpoint) continue;
    const fields = [
      attribute(Peer.presharedKey, keyBytes(presharedKey)),
      ...(setsEndpoint ? [attribute(Peer.endpoint, encodeEndpoint(endpoint))] : []),
      attribute(Peer.keepalive, u16(keepalive)),
      nested(Peer.allowedIPs, ...allowedIPs.map(encodeAllowedIP)),
    ];
    changes.push({
      description: `set peer ${publicKey} of ${name} for ${allowedIPs.join()}`,
      body: peerMessage(name, publicKey, PeerFlag.replaceAllowedIPs, ...fields),
    });
  }
  return changes;
}
