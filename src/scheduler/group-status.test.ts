import { expect, test } from "bun:test";
import { podGroups, resource } from "../client/resources.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { GroupStatusWriter } from "./group-status.ts";
import { podGroup } from "./testing.ts";

async function start() {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const groups = resource(api, podGroups, "default");
  const stop = new AbortController();
  const errors: string[] = [];
  const log = { info() {}, warn() {}, error: (message: string) => void errors.push(message) };
  return {
    api,
    clock,
    groups,
    stop,
    errors,
    created: await groups.create(podGroup("a", 2)),
    writer: new GroupStatusWriter({ transport: api, clock, log, signal: stop.signal }),
    conditions: async () => (await groups.get("a")).status?.conditions,
  };
}

function refuse(): never {
  throw new Error("etcdserver: request timed out");
}

test("the condition's time changes with its status, and an equal outcome is not written", async () => {
  const { api, clock, groups, writer, conditions } = await start();
  let patches = 0;
  api.beforeWrite = () => void patches++;
  for (const [reason, message, status, second, writes] of [
    ["Unschedulable", "full", "False", 0, 1],
    ["Unschedulable", "full", "False", 0, 1],
    ["Unschedulable", "tainted", "False", 0, 2],
    ["SchedulerError", "tainted", "False", 0, 3],
    ["Scheduled", "", "True", 4, 4],
  ] as const) {
    await writer.report(await groups.get("a"), reason, message);
    expect(await conditions()).toEqual([
      {
        type: "PodGroupInitiallyScheduled",
        status,
        reason,
        message,
        observedGeneration: 1,
        lastTransitionTime: `2026-01-01T00:00:0${second}Z`,
      },
    ]);
    expect(patches).toBe(writes);
    clock.advance(1000);
  }
});

test("True stays True, also if the scheduler's copy of the group is stale", async () => {
  const { groups, created, writer, conditions, errors } = await start();
  await writer.report(created, "Scheduled", "");
  for (const known of [created, await groups.get("a")])
    await writer.report(known, "Unschedulable", "full");
  expect(await conditions()).toMatchObject([{ status: "True" }]);
  expect(errors).toEqual([]);
});

test.each([
  ["the newest outcome", "Unschedulable", "SchedulerError"],
  ["a success", "Scheduled", "Scheduled"],
] as const)("a failed write is repeated after a second, with %s", async (_, second, written) => {
  const { api, clock, created, writer, conditions, errors } = await start();
  api.beforeWrite = refuse;
  const reported = writer.report(created, "Unschedulable", "full");
  await api.idle();
  api.beforeWrite = undefined;
  await writer.report(created, second, "");
  await writer.report(created, "SchedulerError", "broken");
  expect([await conditions(), errors.length, clock.nextTimerDelay]).toEqual([undefined, 1, 1000]);
  clock.advance(1000);
  await reported;
  expect(await conditions()).toMatchObject([{ reason: written }]);
});

test("an outcome that comes during a write is written after it", async () => {
  const { created, writer, conditions } = await start();
  await Promise.all([
    writer.report(created, "Unschedulable", "full"),
    writer.report(created, "Scheduled", ""),
  ]);
  expect(await conditions()).toMatchObject([{ status: "True" }]);
});

test("a deleted group's outcome is dropped, and never given to a new one of its name", async () => {
  const { groups, created, writer, conditions, errors } = await start();
  await groups.delete("a");
  await writer.report(created, "Scheduled", "");
  await groups.create(podGroup("a", 2));
  await writer.report(created, "Scheduled", "");
  expect([await conditions(), errors]).toEqual([undefined, []]);
});

test("a stopped scheduler repeats no write", async () => {
  const { api, created, writer, conditions, stop } = await start();
  api.beforeWrite = refuse;
  const reported = writer.report(created, "Scheduled", "");
  await api.idle();
  api.beforeWrite = undefined;
  stop.abort();
  await reported;
  expect(await conditions()).toBeUndefined();
});
