import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import * as L from "../../../wasm/overlay/layout.ts";
import { parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import { socketAddress } from "../../platform/linux/datagram-socket.ts";
import { compileFirstSupported } from "../../platform/wasm-kernel.ts";
import { rounds } from "../../testing/seed.ts";
import builds from "./gen/kernel.ts";
import { loadKernel } from "./kernel.ts";
import { createKernelTwin, type KernelTwin } from "./kernel-twin.ts";
import { OverlayMemory } from "./memory.ts";
import {
  arbitraryReceiveBatch,
  arbitraryTunRead,
  buildPacket,
  checksum,
  type ReceivedMessage,
  runReceivePath,
  runSendPath,
  tcp,
  udp,
} from "./testing/packets.ts";

const EVERYTHING = L.OFFLOAD_HEADER | L.OFFLOAD_SEGMENT | L.OFFLOAD_DATAGRAMS;
const runs = { numRuns: rounds(300) };

/** Creates the memory of host 1, with routes to hosts 2 and 3. */
async function hostMemory(): Promise<OverlayMemory> {
  const memory = new OverlayMemory();
  memory.mtu = 1472;
  memory.setOwnSubnet("IPv4", parseNetwork("10.9.1.0/24"), parseAddress("10.9.1.0"));
  memory.setOwnSubnet("IPv6", parseNetwork("fd09:0:0:1::/64"), parseAddress("fd09:0:0:1::"));
  const networks = [2, 3].flatMap((n, hop) => [
    { network: parseNetwork(`10.9.${n}.0/24`), hop },
    { network: parseNetwork(`fd09:0:0:${n}::/64`), hop },
  ]);
  await memory.setRoutes(
    networks,
    [2, 3].map((n) => socketAddress(Uint8Array.of(192, 0, 2, n), 8285)),
  );
  return memory;
}

const [ours, theirs] = [await hostMemory(), await hostMemory()];
const reference = createKernelTwin(theirs.memory);

/** Returns the nonzero counters. */
const counted = (memory: OverlayMemory) =>
  ([0, 1] as const).map((direction) =>
    Array.from({ length: 16 }, (_, i) => memory.readCounter(direction, i)),
  );

interface Stream {
  v6: boolean;
  protocol: number;
  fragment: number;
  tcpOptions: number;
}

const streams: Stream[] = [
  { v6: false, protocol: 6, fragment: 0x4000, tcpOptions: 3 },
  { v6: false, protocol: 6, fragment: 0, tcpOptions: 0 },
  { v6: true, protocol: 6, fragment: 0, tcpOptions: 5 },
  { v6: false, protocol: 17, fragment: 0, tcpOptions: 0 },
  { v6: true, protocol: 17, fragment: 0, tcpOptions: 0 },
];

/** The packet at `index` of a stream from host 2, with `length` bytes of payload in each. */
function packetOf({ tcpOptions, ...stream }: Stream, index: number, length: number): Buffer {
  const address = (n: number) =>
    Uint8Array.from(
      stream.v6 ? [0xfd, 9, 0, 0, 0, 0, 0, n, 0, 0, 0, 0, 0, 0, 0, 2] : [10, 9, n, 2],
    );
  const data = Buffer.alloc(length, index);
  return buildPacket({
    ...stream,
    source: address(2),
    destination: address(1),
    hops: 64,
    id: 0xfffd + index,
    options: 0,
    content: stream.protocol === 6 ? tcp(1, index * length, 0x10, data, tcpOptions) : udp(1, data),
  });
}

/** Makes the checksums right for a changed packet, as if it still had the stream's layout. */
function repairChecksums({ v6, protocol }: Stream, packet: Buffer): void {
  const inner = packet.subarray(v6 ? 40 : 20);
  const offset = protocol === 6 ? 16 : 6;
  const addresses = v6 ? packet.subarray(8, 40) : packet.subarray(12, 20);
  inner.writeUInt16BE(0, offset);
  inner.writeUInt16BE(checksum(addresses, Buffer.of(0, protocol, 0, inner.length), inner), offset);
  if (v6) return;
  packet.writeUInt16BE(0, 10);
  packet.writeUInt16BE(checksum(packet.subarray(0, 20)), 10);
}

const groMessage = (packets: readonly Buffer[]): ReceivedMessage => ({
  host: 2,
  size: packets[0]!.length,
  bytes: Buffer.concat(packets),
});

/** A TCP stream in `messages` messages of `packets` packets each. */
const longStream = (messages: number, packets: number, length: number): ReceivedMessage[] =>
  Array.from({ length: messages }, (_, m) =>
    groMessage(
      Array.from({ length: packets }, (_, i) => packetOf(streams[0]!, m * packets + i, length)),
    ),
  );

describe.each([
  ["fastest", builds],
  ["scalar", builds.slice(-1)],
])("the %s build of the overlay's kernel", (_, candidates) => {
  const kernel = loadKernel(ours.memory, compileFirstSupported(candidates));

  test("sends and answers the same as its twin in TypeScript, for any packets of the TUN device", async () => {
    await fc.assert(
      fc.property(
        fc.array(arbitraryTunRead, { minLength: 1, maxLength: 12 }),
        fc.constantFrom(0, L.OFFLOAD_SEGMENT, EVERYTHING),
        (packets, offload) => {
          const run = (memory: OverlayMemory, k: KernelTwin) => {
            memory.offload = offload;
            return [runSendPath(memory.memory, k, offload, packets), counted(memory)];
          };
          expect(run(ours, kernel)).toEqual(run(theirs, reference));
        },
      ),
      runs,
    );
  });

  test("the shortcut for ordinary packets ends at the limits of TTL, MTU and length", () => {
    const source = Uint8Array.of(10, 9, 1, 2);
    const destination = Uint8Array.of(10, 9, 2, 2);
    const fields = { v6: false, protocol: 47, fragment: 0x4000, id: 0, options: 0 };
    const packet = (total: number, hops: number) =>
      buildPacket({ ...fields, source, destination, hops, content: Buffer.alloc(total - 20) });
    const tooShort = packet(20, 64);
    tooShort.writeUInt16BE(19, 2);
    tooShort.writeUInt16BE(1, 4);
    const passing = [packet(20, 2), packet(1472, 64)];
    const failing = [packet(20, 1), packet(1473, 64), packet(100, 64).subarray(0, 99), tooShort];
    const virtio = Buffer.alloc(L.HEADER_BYTES);
    const reads = [...passing, ...failing].map((bytes) => ({ virtio, packet: bytes }));
    ours.offload = theirs.offload = EVERYTHING;
    const result = runSendPath(ours.memory, kernel, EVERYTHING, reads);
    expect(result).toEqual(runSendPath(theirs.memory, reference, EVERYTHING, reads));
    expect(result.sent.map(({ bytes }) => bytes.length)).toEqual([20, 1472]);
  });

  test("segments of any size are right when their headers have used up the headroom", () => {
    const payload = Buffer.from(Array.from({ length: 30_000 }, (_, i) => i % 251));
    const fields = { v6: false, protocol: 6, hops: 64, fragment: 0x4000, id: 0, options: 0 };
    const source = Uint8Array.of(10, 9, 1, 2);
    const destination = Uint8Array.of(10, 9, 2, 2);
    const content = tcp(1, 1, 0x10, payload, 0);
    const packet = buildPacket({ ...fields, source, destination, content }, true);
    ours.offload = theirs.offload = EVERYTHING;
    for (let size = 120; size < 280; size++) {
      const virtio = Buffer.from([1, 1, 40, 0, size & 255, size >> 8, 20, 0, 16, 0]);
      const sent = runSendPath(ours.memory, kernel, EVERYTHING, [{ virtio, packet }]);
      expect(sent).toEqual(runSendPath(theirs.memory, reference, EVERYTHING, [{ virtio, packet }]));
    }
  });

  /** Returns the number of writes. */
  function expectSameWrites(messages: readonly ReceivedMessage[]): number {
    ours.offload = theirs.offload = EVERYTHING;
    const writes = runReceivePath(ours.memory, kernel, messages);
    expect(writes).toEqual(runReceivePath(theirs.memory, reference, messages));
    expect(counted(ours)).toEqual(counted(theirs));
    return writes.length;
  }

  test.each(streams)("header prediction notices a change to any byte of %j", (stream) => {
    const original = Array.from({ length: 6 }, (_, i) => packetOf(stream, i, 9));
    expect(expectSameWrites([groMessage(original)])).toBe(1);
    for (let at = 0; at < original[3]!.length; at++) {
      const changed = Buffer.from(original[3]!);
      changed[at]! ^= 1;
      expectSameWrites([groMessage(original.with(3, changed))]);
      // With right checksums, only the comparison of headers can notice. A swap keeps them right.
      repairChecksums(stream, changed);
      expectSameWrites([groMessage(original.with(3, changed))]);
      if (at % 2 === 1 || at + 4 > changed.length) continue;
      const swapped = Buffer.from(original[3]!);
      swapped.writeUInt32BE(
        ((swapped.readUInt16BE(at + 2) << 16) | swapped.readUInt16BE(at)) >>> 0,
        at,
      );
      expectSameWrites([groMessage(original.with(3, swapped))]);
    }
  });

  test("header prediction keeps a write's limits of parts and bytes", () => {
    expect(expectSameWrites(longStream(1, 150, 10))).toBe(3);
    expect(expectSameWrites(longStream(3, 30, 1400))).toBe(2);
  });

  test("a batch with more packets than the kernel can list drops the rest", async () => {
    const memory = await hostMemory();
    memory.offload = EVERYTHING;
    const own = loadKernel(memory.memory, compileFirstSupported(candidates));
    runReceivePath(memory.memory, own, longStream(16, 260, 1));
    expect(memory.readCounter(1, L.PACKETS)).toBe(BigInt(L.WRITES_MAX - 1));
  });

  test("writes the same as its twin in TypeScript, for any datagrams of the socket", async () => {
    await fc.assert(
      fc.property(
        arbitraryReceiveBatch,
        fc.constantFrom(0, L.OFFLOAD_HEADER, EVERYTHING),
        (datagrams, offload) => {
          const run = (memory: OverlayMemory, k: KernelTwin) => {
            memory.offload = offload;
            return [runReceivePath(memory.memory, k, datagrams), counted(memory)];
          };
          expect(run(ours, kernel)).toEqual(run(theirs, reference));
        },
      ),
      runs,
    );
  });
});
