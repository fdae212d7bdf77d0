import { expect, test } from "bun:test";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { PodManager, type PodManagerOptions } from "./manager.ts";

test("a failure to list pod directories is logged and is not fatal", async () => {
  const { promise: said, resolve } = Promise.withResolvers<string>();
  const manager = new PodManager({
    context: {
      clock: new SimulatedClock(),
      pleg: { pods: new Map() },
      claims: { reconcile: async () => {} },
      volumes: { podUidsOnDisk: () => Promise.reject(new Error("too many open files")) },
    },
    log: {
      ...logger("kubelet"),
      error: (message: string, error: unknown) => resolve(`${message}: ${error}`),
    },
  } as unknown as PodManagerOptions);
  manager.markSynced();
  try {
    expect(await said).toBe(
      "Failed to clean up orphaned pod directories: Error: too many open files",
    );
  } finally {
    await manager.stop();
  }
});
