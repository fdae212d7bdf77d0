import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { FirewallReconciler } from "./reconciler.ts";

test("the firewall is synced again if it changed, if the last sync failed, or if changes cannot be detected", async () => {
  const clock = new SimulatedClock();
  let generation: number | undefined = 7;
  let syncs = 0;
  let failure: string | undefined;
  const allowOnly = async () => {
    syncs++;
    if (failure) throw new Error(failure);
    return [];
  };
  const reconciler = new FirewallReconciler("kubun-proxy-0badcafe", () => ({ peers: [] }), {
    clock,
    firewall: { generation: () => generation, allowOnly },
  });
  /** Counts the syncs in half a minute. */
  const advanceClock = async () => {
    const before = syncs;
    for (let i = 0; i < 3; i++) {
      clock.advance(10_000);
      await nextTurn();
    }
    return syncs - before;
  };
  await reconciler.start();
  expect(syncs).toBe(1);
  expect(await advanceClock()).toBe(0);
  generation = 8;
  expect(await advanceClock()).toBe(1);
  failure = "busy";
  generation = 9;
  expect(await advanceClock()).toBe(3);
  expect(reconciler.notReady()).toBe("busy");
  failure = undefined;
  expect(await advanceClock()).toBe(1);
  expect(reconciler.notReady()).toBeUndefined();
  generation = undefined;
  expect(await advanceClock()).toBe(3);
  await reconciler.stop();
});

test("the machine's network is repaired even if the firewall is unchanged", async () => {
  const clock = new SimulatedClock();
  let repairs = 0;
  const repair = () => [`${++repairs}`];
  const reconciler = new FirewallReconciler("kubun-proxy-0badcafe", () => ({ peers: [] }), {
    repair,
    clock,
    firewall: { generation: () => 7, allowOnly: async () => [] },
  });
  await reconciler.start();
  clock.advance(10_000);
  expect(repairs).toBe(1);
  await reconciler.stop();
});

test("the accept rules follow the cluster's tables, and a chain that closes early is a finding", async () => {
  const steps: unknown[] = [];
  const peers = { peers: ["marked"], whereOwned: ["kb-1"] };
  const reconciler = new FirewallReconciler("kubun-proxy-0badcafe", () => peers, {
    clock: new SimulatedClock(),
    tables: { ensure: async () => steps.push("tables") },
    onSynced: () => void steps.push("synced"),
    firewall: {
      generation: () => 7,
      closedEarly: ["ip filter INPUT"],
      async allowOnly(...args) {
        steps.push(args);
        return [];
      },
    },
  });
  await reconciler.start();
  await reconciler.stop();
  expect(steps).toEqual(["tables", [["marked"], ["kb-1"]], "synced"]);
  expect(reconciler.findings).toEqual([
    { code: "FirewallConflict", detail: expect.stringContaining("ip filter INPUT") },
  ]);
});
