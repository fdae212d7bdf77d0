// A TypeScript reference implementation of the WebAssembly overlay kernel, for tests and benchmarks. It writes the same messages, device
// writes and counters to memory.
import * as L from "../../../wasm/overlay/layout.ts";
import { deviceTwin } from "./device-twin.ts";
import { inTwin } from "./in-twin.ts";
import type { Kernel } from "./kernel.ts";
import { outTwin } from "./out-twin.ts";
import { packetMemory } from "./packet-twin.ts";

/** The subset of the kernel's functions that the twin implements. */
export type KernelTwin = Omit<Kernel, "beginIn" | "splitMessage">;

export function twin(memory: WebAssembly.Memory): KernelTwin {
  const packets = packetMemory(memory);
  const device = deviceTwin(packets);
  return {
    ...outTwin(packets, device),
    ...inTwin(packets, device),
    lookup4: packets.lookup4,
    lookup6: packets.lookup6,
    drop: (area, reason, count) => packets.count(area, L.DROPPED + reason, count),
    // The kernel sums words in memory order, so swap the bytes.
    sum(at, length) {
      const total = packets.words(at, length);
      return ((total & 255) << 8) | (total >> 8);
    },
  };
}
