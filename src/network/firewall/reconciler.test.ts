import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { linkOpenings } from "../model/openings.ts";
import { parseChains } from "./legacy.ts";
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
  const reconciler = new FirewallReconciler(
    { generation: () => generation, allowOnly, lastChains: [] },
    () => ({ openings: [] }),
    { clock },
  );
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
  const reconciler = new FirewallReconciler(
    { generation: () => 7, allowOnly: async () => [], lastChains: [] },
    () => ({ openings: [] }),
    { repair, clock },
  );
  await reconciler.start();
  clock.advance(10_000);
  expect(repairs).toBe(1);
  await reconciler.stop();
});

test("the accept rules follow the cluster's tables, and a chain that closes early is a finding", async () => {
  const steps: unknown[] = [];
  const wanted = { openings: linkOpenings("kb-1"), whereOwned: linkOpenings("kb-2") };
  const firewall = {
    generation: () => 7,
    lastChains: parseChains("-P INPUT DROP\n-A INPUT -p udp -j REJECT\n-A INPUT -i eth0 -j DROP"),
    async allowOnly(...args: unknown[]) {
      steps.push(args);
      return [];
    },
  };
  const reconciler = new FirewallReconciler(firewall, () => wanted, {
    clock: new SimulatedClock(),
    tables: { ensure: async () => steps.push("tables") },
    onSynced: () => void steps.push("synced"),
  });
  await reconciler.start();
  await reconciler.stop();
  expect(steps).toEqual(["tables", [wanted.openings, wanted.whereOwned], "synced"]);
  expect(reconciler.findings).toEqual([
    { code: "FirewallConflict", detail: expect.stringContaining("iptables INPUT") },
  ]);
});
