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
  runReceivePath,
  runSendPath,
  tcp,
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
