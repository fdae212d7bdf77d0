// A TypeScript reference implementation of the WebAssembly overlay kernel, for tests and
// benchmarks. It writes the same messages, device writes and counters to memory.
import * as L from "../../../wasm/overlay/layout.ts";
import { deviceTwin } from "./device-twin.ts";
import { receivePathTwin } from "./in-twin.ts";
import type { Kernel } from "./kernel.ts";
import { sendPathTwin } from "./out-twin.ts";
import { packetMemory } from "./packet-twin.ts";

/** The subset of the kernel's functions that the twin implements. */
export type KernelTwin = Omit<Kernel, "beginIn" | "splitMessage">;

export function createKernelTwin(memory: WebAssembly.Memory): KernelTwin {
  const packets = packetMemory(memory);
  const device = deviceTwin(packets);
  return {
    ...sendPathTwin(packets, device),
    ...receivePathTwin(packets, device),
    lookup4: packets.lookup4,
    lookup6: packets.lookup6,
    drop: (area, reason, count) => packets.addToCounter(area, L.DROPPED + reason, count),
    // The kernel sums words in memory order, so swap the bytes.
    sum(at, length) {
      const total = packets.sumWords(at, length);
      return ((total & 255) << 8) | (total >> 8);
    },
  };
}
