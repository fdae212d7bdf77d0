// The packet rates of the WebAssembly kernel and its TypeScript twin, without system calls.

import { parseNetwork } from "../../src/api/rules/ip.ts";
import { loadKernel } from "../../src/flannel/udp/kernel.ts";
import { createKernelTwin, type KernelTwin } from "../../src/flannel/udp/kernel-twin.ts";
import { OverlayMemory } from "../../src/flannel/udp/memory.ts";
import { buildPacket, type Packet, tcp, udp } from "../../src/flannel/udp/testing/packets.ts";
import { socketAddress } from "../../src/platform/linux/datagram-socket.ts";
import * as L from "../../wasm/overlay/layout.ts";
import { bestRate, type Comparison } from "./comparison.ts";

const routeCounts: readonly number[] = [10, 1000, 100_000];
const NET = 10 << 24;
/** Routes for consecutive /24s from 10.0.0.0. The first subnet is local. */
async function memoryWith(routes: number): Promise<OverlayMemory> {
  const memory = new OverlayMemory();
  memory.mtu = 1472;
  memory.offload = L.OFFLOAD_HEADER | L.OFFLOAD_SEGMENT | L.OFFLOAD_DATAGRAMS;
  memory.setOwnSubnet("IPv4", parseNetwork("10.0.0.0/24"));
  const networks = Array.from({ length: routes }, (_, i) => ({
    network: { family: "IPv4" as const, base: BigInt(NET + (i + 1) * 256), prefix: 24 },
    hop: i,
  }));
  await memory.setRoutes(
    networks,
    networks.map((_, i) => socketAddress(Uint8Array.of(192, 0, i >> 8, i), 8285)),
  );
  return memory;
}

const packet = (from: number, to: number, protocol: number, content: Uint8Array): Packet => ({
  v6: false,
  source: Uint8Array.of(10, from >> 16, from >> 8, from),
  destination: Uint8Array.of(10, to >> 16, to >> 8, to),
  protocol,
  hops: 64,
  fragment: 0x4000,
  id: 0,
  options: 0,
  content,
});

/** Finishes a batch as the worker does. Returns whether there was anything to send. */
function sendAll(kernel: KernelTwin): boolean {
  const messages = kernel.messagesOut(0);
  kernel.moreOut();
  return messages > 0;
}

/** A full batch of small packets to random hosts. */
function shortPackets(memory: OverlayMemory, kernel: KernelTwin, routes: number): () => number {
  const bytes = new Uint8Array(memory.memory.buffer);
  const packets = Array.from({ length: L.OUT_MAX }, (_, i) =>
    Buffer.concat([
      Buffer.alloc(L.HEADER_BYTES),
      buildPacket(
        packet(2, 256 + Math.floor(Math.random() * routes * 256), 17, udp(i, Buffer.alloc(64))),
      ),
    ]),
  );
  return () => {
    let at = L.FIRST_OUT;
    for (const p of packets) {
      bytes.set(p, at);
      at = kernel.takeOut(at, p.length);
    }
    return sendAll(kernel) ? packets.length : 0;
  };
}

const MSS = 1420;
const SEGMENT = 44;

/** Segments a GSO packet into 44 packets. */
function segmenting(memory: OverlayMemory, kernel: KernelTwin): () => number {
  const virtio = Buffer.alloc(L.HEADER_BYTES);
  virtio.set([1, 1, 52, 0, MSS & 255, MSS >> 8, 20, 0, 16, 0]);
  const read = Buffer.concat([
    virtio,
    buildPacket(packet(2, 258, 6, tcp(1, 1, 0x10, Buffer.alloc(MSS * SEGMENT, 5), 3)), true),
  ]);
  const bytes = new Uint8Array(memory.memory.buffer);
  return () => {
    const at = L.FIRST_OUT;
    bytes.set(read, at);
    kernel.takeOut(at, read.length);
    return sendAll(kernel) ? SEGMENT : 0;
  };
}

/** Coalesces the same packets. */
function coalescing(memory: OverlayMemory, kernel: KernelTwin): () => number {
  const parts = Array.from({ length: SEGMENT }, (_, i) =>
    buildPacket(packet(258, 2, 6, tcp(1, i * MSS, 0x10, Buffer.alloc(MSS, 5), 3))),
  );
  const received = Buffer.concat(parts);
  const bytes = new Uint8Array(memory.memory.buffer);
  const view = new DataView(memory.memory.buffer);
  bytes.set(socketAddress(Uint8Array.of(192, 0, 0, 0), 8285), L.AREA_IN + L.NAMES);
  return () => {
    bytes.set(received, L.AREA_IN + L.ARENA);
    view.setUint32(L.AREA_IN + L.MESSAGES + L.MESSAGE_LENGTH, received.length, true);
    view.setUint32(L.AREA_IN + L.MESSAGES + L.MESSAGE_CONTROL_LENGTH, 24, true);
    for (const [i, word] of [17, 104, parts[0]!.length].entries())
      view.setUint32(L.AREA_IN + L.CONTROLS + 8 + i * 4, word, true);
    return kernel.takeIn(1) === 1 ? SEGMENT : 0;
  };
}

export async function compareOverlay(quick: boolean): Promise<Comparison[]> {
  const milliseconds = quick ? 200 : 1000;
  const found: Comparison[] = [];
  const compare = (
    workload: string,
    memory: OverlayMemory,
    work: (kernel: KernelTwin) => () => number,
  ) => {
    const [wasm, other] = [loadKernel(memory.memory), createKernelTwin(memory.memory)].map(
      (kernel) => bestRate(work(kernel), milliseconds),
    );
    found.push({ workload, unit: "packets/s", wasm: wasm!, twin: other! });
  };
  for (const routes of routeCounts) {
    const memory = await memoryWith(routes);
    compare(`packets of 64 bytes, ${routes} routes`, memory, (k) =>
      shortPackets(memory, k, routes),
    );
  }
  const memory = await memoryWith(10);
  compare("segmentation of TCP", memory, (k) => segmenting(memory, k));
  compare("coalescing of TCP", memory, (k) => coalescing(memory, k));
  return found;
}
