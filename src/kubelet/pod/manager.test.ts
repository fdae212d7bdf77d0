import { expect, test } from "bun:test";
import { logger } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { until } from "../../testing/until.ts";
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

test("an orphan's volume is released soon after its driver has registered", async () => {
  const clock = new SimulatedClock();
  let attempts = 0;
  const manager = new PodManager({
    context: {
      clock,
      node: { podLogsDir: "/nonexistent" },
      pleg: { pods: new Map() },
      claims: { reconcile: async () => {} },
      cgroups: { removeOrphaned: async () => {} },
      volumes: {
        podUidsOnDisk: async () => ["gone"],
        async tearDown() {
          if (++attempts === 1) throw new Error("the driver is not registered");
        },
      },
    },
    log: { ...logger("kubelet"), error() {} },
  } as unknown as PodManagerOptions);
  manager.markSynced();
  try {
    await until("the first attempt", () => attempts === 1);
    await nextTurn();
    clock.advance(1000);
    await until("the second attempt", () => attempts === 2);
  } finally {
    await manager.stop();
  }
});
