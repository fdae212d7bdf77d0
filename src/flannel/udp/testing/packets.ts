// Generates valid and corrupted packets, and drives a kernel as the worker does, without system
// calls.
import * as fc from "fast-check";
import * as L from "../../../../wasm/overlay/layout.ts";
import type { KernelTwin } from "../kernel-twin.ts";

const TCP = 6;
const UDP = 17;

/** The ones' complement of a sum of words. */
export function checksum(...parts: readonly Uint8Array[]): number {
  let total = 0;
  for (const bytes of parts)
    for (const [i, byte] of bytes.entries()) total += i % 2 === 0 ? byte << 8 : byte;
  while (total > 0xffff) total = (total & 0xffff) + (total >>> 16);
  return total ^ 0xffff;
}

export interface Packet {
  v6: boolean;
  source: Uint8Array;
  destination: Uint8Array;
  protocol: number;
  hops: number;
  /** Flags and offset of a fragment. */
  fragment: number;
  id: number;
  options: number;
  /** The transport's header and payload; its checksum is filled in. */
  content: Uint8Array;
}

const checksumOffsetOf = (protocol: number) => (protocol === TCP ? 16 : protocol === UDP ? 6 : -1);

/** The packet's bytes. @param partial leave the transport's checksum to the device */
export function buildPacket(p: Packet, partial = false): Buffer {
  const header = p.v6 ? 40 : 20 + p.options * 4;
  const bytes = Buffer.alloc(header + p.content.length, 1);
  bytes.set(p.content, header);
  if (p.v6) {
    bytes.set([
      0x60,
      0,
      0,
      0,
      p.content.length >> 8,
      p.content.length & 255,
      p.protocol,
      p.hops,
      ...p.source,
      ...p.destination,
    ]);
  } else {
    bytes.set([
      0x45 + p.options,
      0,
      bytes.length >> 8,
      bytes.length & 255,
      p.id >> 8,
      p.id & 255,
      p.fragment >> 8,
      p.fragment & 255,
    ]);
    bytes.set([p.hops, p.protocol, 0, 0, ...p.source, ...p.destination], 8);
    bytes.writeUInt16BE(checksum(bytes.subarray(0, header)), 10);
  }
  const checksumOffset = checksumOffsetOf(p.protocol);
  if (checksumOffset >= 0 && p.content.length >= checksumOffset + 2) {
    bytes.writeUInt16BE(0, header + checksumOffset);
    const pseudo = Buffer.concat([
      p.source,
      p.destination,
      Buffer.of(0, p.protocol, p.content.length >> 8, p.content.length & 255),
    ]);
    const transportChecksum = partial
      ? checksum(pseudo) ^ 0xffff
      : checksum(pseudo, bytes.subarray(header));
    bytes.writeUInt16BE(transportChecksum || (partial ? 0 : 0xffff), header + checksumOffset);
  }
  return bytes;
}

const payload = (length: number, salt: number) =>
  Uint8Array.from({ length }, (_, i) => (i * 31 + (i >> 8) + salt) & 255);

export function tcp(
  port: number,
  sequence: number,
  flags: number,
  data: Uint8Array,
  options = 0,
): Buffer {
  const header = Buffer.alloc(20 + options * 4, 1);
  header.writeUInt16BE(port, 0);
  header.writeUInt16BE(80, 2);
  header.writeUInt32BE(sequence >>> 0, 4);
  header.writeUInt32BE(7, 8);
  header.set([(5 + options) << 4, flags, 1, 0, 0, 0, 0, 0], 12);
  return Buffer.concat([header, data]);
}

export function udp(port: number, data: Uint8Array): Buffer {
  const header = Buffer.alloc(8);
  header.writeUInt16BE(port, 0);
  header.writeUInt16BE(53, 2);
  header.writeUInt16BE(8 + data.length, 4);
  return Buffer.concat([header, data]);
}

const v4 = fc.constantFrom(
  [10, 9, 1, 2],
  [10, 9, 1, 3],
  [10, 9, 2, 2],
  [10, 9, 2, 3],
  [10, 9, 3, 2],
  [10, 9, 4, 2],
  [224, 0, 0, 1],
  [0, 0, 0, 0],
  [127, 0, 0, 1],
);
const v6 = fc.constantFrom("1:2", "1:3", "2:2", "2:3", "3:2", "4:2", "").map((text) => {
  const [net = 0, host = 0] = text.split(":").map(Number);
  return text === ""
    ? [0xff, 2, ...Array<number>(13).fill(0), 1]
    : [0xfd, 9, 0, 0, 0, 0, 0, net, 0, 0, 0, 0, 0, 0, 0, host];
});
const lengths = fc.oneof(
  { weight: 4, arbitrary: fc.integer({ min: 0, max: 1500 }) },
  { weight: 1, arbitrary: fc.integer({ min: 1500, max: 9000 }) },
);
const rarely = (n: number) => fc.integer({ min: 1, max: n }).map((i) => i === 1);

const content = fc
  .record({
    protocol: fc.constantFrom(TCP, TCP, UDP, UDP, 1, 58, 47),
    length: lengths,
    port: fc.constantFrom(1, 2),
    flags: fc.integer({ min: 0, max: 255 }),
    options: fc.integer({ min: 0, max: 10 }),
    sequence: fc.integer(),
  })
  .map((c) => {
    const data = payload(c.length, c.port);
    return {
      protocol: c.protocol,
      content:
        c.protocol === TCP
          ? tcp(c.port, c.sequence, c.flags, data, c.options)
          : c.protocol === UDP
            ? udp(c.port, data)
            : data,
    };
  });

const ip = fc.boolean().chain((isV6) =>
  fc.record({
    v6: fc.constant(isV6),
    source: isV6 ? v6 : v4,
    destination: isV6 ? v6 : v4,
    hops: fc.constantFrom(0, 1, 2, 64, 64, 64, 255),
    fragment: fc.constantFrom(0x4000, 0x4000, 0x4000, 0, 0x2000, 0x0010, 0x8000),
    id: fc.constantFrom(0, 1, 0xffff),
    options: fc.constantFrom(0, 0, 0, 1, 10),
  }),
);
const packets = fc.tuple(ip, content).map(([outer, inner]) => ({
  ...outer,
  ...inner,
  source: Uint8Array.from(outer.source),
  destination: Uint8Array.from(outer.destination),
}));

/** Changes some bytes near the start, or cuts the end off. */
const corruption = fc.record({
  bytes: fc.array(fc.tuple(fc.integer({ min: 0, max: 70 }), fc.integer({ min: 0, max: 255 })), {
    maxLength: 3,
  }),
  length: fc.option(fc.integer({ min: 0, max: 80 }), { nil: undefined }),
});
function corrupted(
  bytes: Buffer,
  damage: { bytes: [number, number][]; length: number | undefined } | undefined,
): Buffer {
  for (const [at, value] of damage?.bytes ?? []) if (at < bytes.length) bytes[at] = value;
  return damage?.length === undefined ? bytes : bytes.subarray(0, damage.length);
}
const occasionalCorruption = rarely(5).chain((isCorrupted) =>
  isCorrupted ? corruption : fc.constant(undefined),
);

export interface TunRead {
  /** The virtio-net header; left out where the device has none. */
  virtio: Buffer;
  packet: Buffer;
}

/** A read from the TUN device. */
export const arbitraryTunRead: fc.Arbitrary<TunRead> = fc
  .record({
    packet: packets,
    corruption: occasionalCorruption,
    virtioCorruption: occasionalCorruption,
    segment: fc.boolean(),
    size: fc.constantFrom(0, 1, 100, 536, 1400, 1420, 8000),
  })
  .map(({ packet: p, corruption, virtioCorruption, segment, size }) => {
    const transport = p.v6 ? 40 : 20 + p.options * 4;
    const checksumOffset = checksumOffsetOf(p.protocol);
    const virtio = Buffer.alloc(L.HEADER_BYTES);
    if (checksumOffset >= 0) {
      virtio[0] = 1;
      virtio.writeUInt16LE(transport, 6);
      virtio.writeUInt16LE(checksumOffset, 8);
      if (segment) {
        virtio[1] = p.protocol === UDP ? 5 : p.v6 ? 4 : 1;
        virtio.writeUInt16LE(size, 4);
      }
    }
    return {
      virtio: corrupted(virtio, virtioCorruption && { ...virtioCorruption, length: undefined }),
      packet: corrupted(buildPacket(p, checksumOffset >= 0), corruption),
    };
  });

const bytesAt = (memory: WebAssembly.Memory, iovecs: number, count: number) => {
  const view = new DataView(memory.buffer);
  const origin = view.getBigUint64(L.ORIGIN, true);
  const parts = Array.from({ length: count }, (_, i) => {
    const at = Number(view.getBigUint64(iovecs + i * L.IOVEC_BYTES, true) - origin);
    return new Uint8Array(
      memory.buffer,
      at,
      Number(view.getBigUint64(iovecs + i * L.IOVEC_BYTES + 8, true)),
    );
  });
  return Buffer.concat(parts);
};

export interface SentMessage {
  /** The last byte of the host's address. */
  host: number;
  /** The GSO segment size, or 0 for a single datagram. */
  size: number;
  bytes: Buffer;
}

function sentMessages(memory: WebAssembly.Memory, count: number): SentMessage[] {
  const view = new DataView(memory.buffer);
  const origin = view.getBigUint64(L.ORIGIN, true);
  const pointer = (at: number) => Number(view.getBigUint64(at, true) - origin);
  return Array.from({ length: count }, (_, i) => {
    const message = L.AREA_OUT + L.MESSAGES + i * L.MESSAGE_BYTES;
    const isGso = view.getUint32(message + L.MESSAGE_CONTROL_LENGTH, true) > 0;
    return {
      host: view.getUint8(pointer(message + L.MESSAGE_NAME) + 7),
      size: isGso ? view.getUint16(pointer(message + L.MESSAGE_CONTROL) + 16, true) : 0,
      bytes: bytesAt(
        memory,
        pointer(message + L.MESSAGE_IOVECS),
        view.getUint32(message + L.MESSAGE_IOVEC_COUNT, true),
      ),
    };
  });
}

const deviceWrites = (memory: WebAssembly.Memory, area: number, count: number): Buffer[] => {
  const view = new DataView(memory.buffer);
  return Array.from({ length: count }, (_, i) => {
    const record = area + L.WRITES + i * L.WRITE_BYTES;
    return bytesAt(memory, view.getUint32(record, true), view.getUint32(record + 4, true));
  });
};

/** Feeds the reads to a kernel, and returns its messages and ICMP errors. */
export function runSendPath(
  memory: WebAssembly.Memory,
  kernel: KernelTwin,
  offload: number,
  reads: readonly TunRead[],
): { sent: SentMessage[]; icmpErrors: Buffer[] } {
  const [sent, icmpErrors]: [SentMessage[], Buffer[]] = [[], []];
  const remaining = [...reads];
  for (let willReadMore = true; willReadMore || remaining.length > 0;) {
    let at = L.FIRST_OUT;
    while (at !== 0 && remaining.length > 0) {
      const { virtio, packet } = remaining.shift()!;
      const bytes = (offload & L.OFFLOAD_HEADER) !== 0 ? Buffer.concat([virtio, packet]) : packet;
      new Uint8Array(memory.buffer).set(bytes, at);
      at = kernel.takeOut(at, bytes.length);
    }
    willReadMore = at === 0;
    let more: number;
    do {
      sent.push(...sentMessages(memory, kernel.messagesOut(willReadMore ? 1 : 0)));
      more = kernel.moreOut();
    } while (more === L.MORE_MESSAGES);
    if (more === L.ONLY_ICMP_ERRORS)
      icmpErrors.push(...deviceWrites(memory, L.AREA_OUT, kernel.icmpErrorsOut()));
  }
  return { sent, icmpErrors };
}

export interface ReceivedMessage {
  /** The last byte of the datagram's source IP address. */
  host: number;
  /** The GRO segment size, if Linux coalesced several datagrams. */
  size?: number;
  truncated?: boolean;
  bytes: Uint8Array;
}

/** Packets of a few flows, mostly in sequence. */
const flows = fc
  .record({
    protocol: fc.constantFrom(TCP, UDP),
    v6: fc.boolean(),
    steps: fc.array(
      fc.record({
        port: fc.constantFrom(1, 1, 1, 1, 2),
        length: fc.oneof(
          { weight: 15, arbitrary: fc.constant(100) },
          { weight: 1, arbitrary: fc.constantFrom(60, 0, 101) },
        ),
        flags: fc.oneof(
          { weight: 15, arbitrary: fc.constantFrom(0x10, 0x18) },
          { weight: 1, arbitrary: fc.constantFrom(0x11, 0x12, 0x50, 0x90) },
        ),
        jump: rarely(20),
        corruption: rarely(20).chain((isCorrupted) =>
          isCorrupted ? corruption : fc.constant(undefined),
        ),
        fragment: fc.oneof(
          { weight: 15, arbitrary: fc.constant(0x4000) },
          { weight: 1, arbitrary: fc.constantFrom(0, 0x2000) },
        ),
      }),
      { minLength: 1, maxLength: 24 },
    ),
  })
  .map(({ protocol, v6: isV6, steps }) => {
    const address = (n: number) =>
      Uint8Array.from(isV6 ? [0xfd, 9, 0, 0, 0, 0, 0, n, 0, 0, 0, 0, 0, 0, 0, 2] : [10, 9, n, 2]);
    const sequences = new Map<number, number>();
    return steps.map((s, i) => {
      const sequence = (sequences.get(s.port) ?? 2 ** 32 - 150) + (s.jump ? 1 : 0);
      sequences.set(s.port, sequence + s.length);
      const data = payload(s.length, i);
      const content =
        protocol === TCP ? tcp(s.port, sequence, s.flags, data, 3) : udp(s.port, data);
      const p = {
        v6: isV6,
        source: address(2),
        destination: address(1),
        protocol,
        hops: 64,
        fragment: s.fragment,
        id: i + 0xfff0,
        options: 0,
        content,
      };
      return corrupted(buildPacket(p), s.corruption);
    });
  });

/** The result of one recvmmsg. */
export const arbitraryReceiveBatch: fc.Arbitrary<ReceivedMessage[]> = fc.array(
  fc.oneof(
    fc.record({
      host: fc.constantFrom(2, 2, 2, 3, 9),
      bytes: fc
        .tuple(packets, occasionalCorruption)
        .map(([p, damage]) => corrupted(buildPacket(p), damage)),
      truncated: rarely(20),
    }),
    // As with UDP GRO, all datagrams have the same size, except that the last may be shorter.
    flows.map((list) => {
      const size = list[0]!.length;
      const other = list.findIndex((p) => p.length !== size);
      const same = other < 0 ? list : list.slice(0, list[other]!.length < size ? other + 1 : other);
      return { host: 2, size, bytes: Buffer.concat(same) };
    }),
    flows.map((list) => ({ host: 2, bytes: list[0]! })),
  ),
  { minLength: 1, maxLength: L.IN_GRO_MESSAGES_MAX },
);

/** Returns what a kernel writes to the device when these datagrams arrive in one call. */
export function runReceivePath(
  memory: WebAssembly.Memory,
  kernel: KernelTwin,
  datagrams: readonly ReceivedMessage[],
): Buffer[] {
  const view = new DataView(memory.buffer);
  for (const [i, { host, size, truncated, bytes }] of datagrams.entries()) {
    const message = L.AREA_IN + L.MESSAGES + i * L.MESSAGE_BYTES;
    const control = L.AREA_IN + L.CONTROLS + i * L.CONTROL_BYTES;
    const name = L.AREA_IN + L.NAMES + i * L.HOP_BYTES;
    new Uint8Array(memory.buffer).set(bytes, L.AREA_IN + L.ARENA + i * L.IN_BUFFER_BYTES);
    new Uint8Array(memory.buffer).set([2, 0, 0x20, 0x5d, 192, 0, 2, host], name);
    view.setUint32(message + L.MESSAGE_LENGTH, bytes.length, true);
    view.setUint32(message + L.MESSAGE_FLAGS, truncated ? 0x20 : 0, true);
    view.setBigUint64(message + L.MESSAGE_CONTROL_LENGTH, size === undefined ? 0n : 24n, true);
    view.setUint32(control + 8, 17, true);
    view.setUint32(control + 12, 104, true);
    view.setInt32(control + 16, size ?? 0, true);
  }
  return deviceWrites(memory, L.AREA_IN, kernel.takeIn(datagrams.length));
}
