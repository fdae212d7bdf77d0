import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/clock.ts";
import { FirewallReconciler } from "./reconciler.ts";

test("the firewall is synced again if it changed, if the last sync failed, or if changes cannot be detected", async () => {
  const clock = new SimulatedClock();
  let generation: number | undefined = 7;
  let syncs = 0;
  let refusal: string | undefined;
  const open = async () => {
    syncs++;
    if (refusal) throw new Error(refusal);
    return [];
  };
  const keeper = new FirewallReconciler("kubun-proxy-0badcafe", ["kb-0badcafe"], {
    clock,
    firewall: { generation: () => generation, open },
  });
  /** Counts the syncs in half a minute. */
  const later = async () => {
    const before = syncs;
    for (let i = 0; i < 3; i++) {
      clock.advance(10_000);
      await Bun.sleep(0);
    }
    return syncs - before;
  };
  await keeper.start();
  expect(syncs).toBe(1);
  expect(await later()).toBe(0);
  generation = 8;
  expect(await later()).toBe(1);
  refusal = "busy";
  generation = 9;
  expect(await later()).toBe(3);
  expect(keeper.notReady()).toBe("busy");
  refusal = undefined;
  expect(await later()).toBe(1);
  expect(keeper.notReady()).toBeUndefined();
  generation = undefined;
  expect(await later()).toBe(3);
  await keeper.stop();
});

test("the machine's network is repaired even if the firewall is unchanged", async () => {
  const clock = new SimulatedClock();
  let repairs = 0;
  const repair = () => [`${++repairs}`];
  const keeper = new FirewallReconciler("kubun-proxy-0badcafe", ["kb-0badcafe"], {
    repair,
    clock,
    firewall: { generation: () => 7, open: async () => [] },
  });
  await keeper.start();
  clock.advance(10_000);
  expect(repairs).toBe(1);
  await keeper.stop();
});
