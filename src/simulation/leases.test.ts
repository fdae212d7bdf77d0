import { expect, test } from "bun:test";
import type * as core from "../api/gen/core/v1.ts";
import type { ApiTransport } from "../client/transport.ts";
import { logger } from "../platform/log.ts";
import { SimulatedClock, wait } from "../platform/time/clock.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { NodeLeases } from "./leases.ts";

const DURATION = 40_000;
/** The node lifecycle controller's default. */
const GRACE_PERIOD = 50_000;

test.each([10, 1000, 5000].flatMap((count) => [250, 500].map((latency) => [count, latency])))(
  "none of %d nodes misses its heartbeat when a write takes %d ms",
  async (count, latency) => {
    const clock = new SimulatedClock(0);
    const renewedAt = new Map<string, number>();
    let longestGap = 0;
    const patch = async ({ name }: { name: string }): Promise<void> => {
      await wait(clock, latency);
      longestGap = Math.max(longestGap, clock.elapsed() - (renewedAt.get(name) ?? 0));
      renewedAt.set(name, clock.elapsed());
    };
    const api = { patch } as unknown as ApiTransport;
    const leases = new NodeLeases(api, DURATION, clock, logger("simulation"), () => []);
    for (let i = 0; i < count; i++)
      leases.add({ metadata: { name: `node-${i}`, uid: `${i}` } } as core.Node);
    leases.start();
    while (clock.elapsed() < 2 * GRACE_PERIOD) {
      clock.advance(latency);
      await nextTurn();
    }
    expect(renewedAt.size).toBe(count);
    expect(longestGap).toBeLessThan(GRACE_PERIOD);
    expect(Math.min(...renewedAt.values())).toBeGreaterThan(GRACE_PERIOD);
  },
);
