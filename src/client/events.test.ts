import { expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as eventsV1 from "../api/gen/events/v1.ts";
import { forbidden, notFound, StatusError } from "../api/status.ts";
import { logger } from "../platform/log.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { untilTrue } from "../testing/until.ts";
import { EventRecorder, SeriesRecorder } from "./events.ts";
import { MAX_QUEUED_BYTES, MIN_WRITES } from "./model/event-queue.ts";
import { coreEvents, events, resource } from "./resources.ts";
import type { Target } from "./transport.ts";

const pod = { kind: "Pod", namespace: "default", name: "web", uid: "u1", apiVersion: "v1" };

test("repeated events are counted, and different ones are separate", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const r = new EventRecorder(api, { component: "kubelet", host: "node-1", clock });
  for (let i = 0; i < 3; i++) {
    r.event(pod, "Warning", "BackOff", "Back-off restarting failed container");
    clock.advance(10_000);
  }
  r.event(pod, "Normal", "Pulled", "Image is there");
  await r.flush();
  const all = (await resource(api, coreEvents, "default").list()).items;
  expect(all.map((e: coreV1.Event) => [e.reason, e.count, e.source, e.type])).toEqual([
    ["BackOff", 3, { component: "kubelet", host: "node-1" }, "Warning"],
    ["Pulled", 1, { component: "kubelet", host: "node-1" }, "Normal"],
  ]);
  expect(all[0]).toMatchObject({
    firstTimestamp: "2026-01-01T00:00:00Z",
    lastTimestamp: "2026-01-01T00:00:20Z",
  });
  expect(all[0]!.metadata.name).toMatch(/^web\.[0-9a-f]{16}$/);
});

test("many different messages of one reason become one event, and one object can't flood the apiserver", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const r = new EventRecorder(api, { component: "c", clock });
  for (let i = 0; i < 40; i++) r.event(pod, "Normal", "Scaled", `to ${i}`);
  await r.flush();
  const all = (await resource(api, coreEvents, "default").list()).items;
  expect(all.length).toBe(11);
  expect(all.at(-1)).toMatchObject({ message: "(combined from similar events): to 24", count: 15 });
});

test("a flood of normal events does not hide a warning", async () => {
  const api = new MemoryApi();
  const r = new EventRecorder(api, { component: "c" });
  for (let i = 0; i < 40; i++) r.event(pod, "Normal", "Pulled", "Image is there");
  r.event(pod, "Warning", "BackOff", "Back-off restarting failed container");
  await r.flush();
  const { items } = await resource(api, coreEvents, "default").list();
  expect(items.map((e) => `${e.reason} ${e.count}`).sort()).toEqual(["BackOff 1", "Pulled 25"]);
});

test("a deleted event is recreated", async () => {
  const api = new MemoryApi();
  const r = new EventRecorder(api, { component: "c" });
  r.event(pod, "Normal", "A", "a");
  await r.flush();
  const list = () => resource(api, coreEvents, "default").list();
  await resource(api, coreEvents, "default").delete((await list()).items[0]!.metadata.name!);
  r.event(pod, "Normal", "A", "a");
  await r.flush();
  expect((await list()).items.map((e) => e.count)).toEqual([1]);
});

test("stopping does not wait for an unreachable server, and leaves no timer", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  let tried = 0;
  api.beforeWrite = () => {
    tried++;
    throw new Error("connection refused");
  };
  const r = new EventRecorder(api, { component: "c", clock });
  r.event(pod, "Normal", "A", "a");
  await untilTrue(() => clock.nextTimerDelay !== undefined);
  await r.stop();
  expect(clock.nextTimerDelay).toBeUndefined();
  expect(tried).toBe(2);
});

test("in events.k8s.io/v1 repetition is a series, which ends after six minutes", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const r = new SeriesRecorder(api, {
    component: "default-scheduler",
    host: "default-scheduler-h",
    clock,
  });
  const failed = () =>
    r.event(pod, "Warning", "FailedScheduling", "0/1 nodes are available", {
      action: "Scheduling",
    });
  failed();
  clock.advance(60_000);
  failed();
  clock.advance(400_000);
  failed();
  await r.flush();
  const all = (await resource(api, events, "default").list()).items as eventsV1.Event[];
  expect(all.map((e) => e.series)).toEqual([
    { count: 2, lastObservedTime: "2026-01-01T00:01:00.000000Z" },
    undefined,
  ]);
  expect(all[0]).toMatchObject({
    regarding: pod,
    action: "Scheduling",
    reportingController: "default-scheduler",
    type: "Warning",
  });
});

test("a series is counted in memory, and written every half hour and when it ends", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const r = new SeriesRecorder(api, { component: "c", clock });
  const storedCounts = new Set<number | undefined>();
  for (let minute = 0; minute < 70; minute++) {
    if (minute < 50) r.event(pod, "Warning", "FailedScheduling", "no nodes");
    clock.advance(60_000);
    await r.flush();
    const all = (await resource(api, events, "default").list()).items as eventsV1.Event[];
    expect(all).toHaveLength(1);
    storedCounts.add(all[0]!.series?.count);
  }
  expect([...storedCounts]).toEqual([undefined, 2, 32, 50]);
});

test("the newest Event has the note that holds now, also if that held before", async () => {
  const api = new MemoryApi();
  const r = new SeriesRecorder(api, { component: "c" });
  r.event({ ...pod, resourceVersion: "1" }, "Warning", "FailedScheduling", "selector");
  r.event({ ...pod, resourceVersion: "1" }, "Warning", "FailedScheduling", "cpu");
  r.event({ ...pod, resourceVersion: "2" }, "Warning", "FailedScheduling", "selector");
  await r.flush();
  const all = (await resource(api, events, "default").list()).items as eventsV1.Event[];
  expect(all.map(({ note }) => note)).toEqual(["selector", "cpu", "selector"]);
});

test("events of many objects don't wait for each other, and those of one keep their order", async () => {
  const api = new MemoryApi();
  const written: string[] = [];
  const waiting: (() => void)[] = [];
  const create = api.create.bind(api);
  api.create = async <T>(target: Target, object: object): Promise<T> => {
    const { reason, regarding } = object as eventsV1.Event;
    written.push(`${regarding?.name} ${reason}`);
    if (regarding?.name === "slow" && reason === "1")
      await new Promise<void>((resolve) => waiting.push(resolve));
    return create(target, object) as Promise<T>;
  };
  const r = new SeriesRecorder(api, { component: "c" });
  for (const name of ["slow", ...Array.from({ length: 30 }, (_, i) => `pod-${i}`)])
    for (const reason of ["1", "2"]) r.event({ ...pod, name, uid: name }, "Normal", reason, "so");
  await untilTrue(() => written.length >= 40);
  expect(written).toContain("slow 1");
  expect(written).not.toContain("slow 2");
  for (const resolve of waiting) resolve();
  await r.flush();
  expect(written.length).toBe(62);
  expect(written.indexOf("slow 1")).toBeLessThan(written.indexOf("slow 2"));
});

test.each([
  ["v1", EventRecorder, coreEvents],
  ["events.k8s.io/v1", SeriesRecorder, events],
] as const)("in %s, every Event of a burst is written", async (_, Recorder, kind) => {
  const api = new MemoryApi();
  const r = new Recorder(api, { component: "c" });
  for (let i = 0; i < 1500; i++)
    r.event({ ...pod, name: `pod-${i}`, uid: `u${i}` }, "Normal", "Scheduled", "so");
  await r.flush();
  expect((await api.list(kind)).items).toHaveLength(1500);
});

test("an outage keeps as many Events as fit in memory, and they are written after it", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  api.beforeWrite = () => {
    throw new Error("connection refused");
  };
  const warnings: unknown[] = [];
  const log = { ...logger("c"), info() {}, warn: (...line: unknown[]) => warnings.push(line) };
  const r = new EventRecorder(api, { component: "c", clock, log });
  const annotations = { large: "x".repeat(MAX_QUEUED_BYTES / 7) };
  for (let i = 0; i < 5; i++) r.event(pod, "Normal", `R${i}`, "so", { annotations });
  annotations.large = "";
  await untilTrue(() => clock.nextTimerDelay !== undefined);
  api.beforeWrite = () => {};
  clock.advance(10_000);
  await r.flush();
  const { items } = await resource(api, coreEvents, "default").list();
  expect(items.map(({ reason }) => reason)).toEqual(["R0", "R1", "R2"]);
  expect(warnings).toEqual([["Dropped events because the queue was full", { events: 2 }]]);
});

test("stopping writes the queued Events, but gives up at the first failure", async () => {
  const api = new MemoryApi();
  const recordAndStop = (): Promise<void> => {
    const r = new EventRecorder(api, { component: "c" });
    for (let i = 0; i < 40; i++) r.event({ ...pod, uid: `u${i}` }, "Normal", "A", "a");
    return r.stop();
  };
  await recordAndStop();
  expect((await api.list(coreEvents)).items).toHaveLength(40);
  let tried = 0;
  api.beforeWrite = () => {
    tried++;
    throw new Error("connection refused");
  };
  await recordAndStop();
  expect(tried).toBe(MIN_WRITES);
});

test.each([
  ["€", 342, 341],
  ["€", 341, 341],
  ["x", 1025, 1024],
])("a note of %s × %d has at most 1024 bytes", async (character, count, kept) => {
  const api = new MemoryApi();
  const r = new SeriesRecorder(api, { component: "c" });
  r.event(pod, "Normal", "Long", character.repeat(count));
  await r.flush();
  expect((await resource(api, events, "default").list()).items).toMatchObject([
    { note: character.repeat(kept) },
  ]);
});

/** A recorder whose writes fail with `error` for as long as that is set. */
class Recording {
  readonly clock = new SimulatedClock();
  readonly api = new MemoryApi(this.clock);
  readonly warnings: string[] = [];
  readonly infos: string[] = [];
  readonly recorder: EventRecorder | SeriesRecorder;
  error: Error | undefined;
  tries = 0;

  constructor(
    error?: Error,
    Recorder: typeof EventRecorder | typeof SeriesRecorder = EventRecorder,
  ) {
    this.error = error;
    const warn = (text: string): void => void this.warnings.push(text);
    const log = { info: (text: string) => void this.infos.push(text), warn, error: warn };
    this.recorder = new Recorder(this.api, { component: "c", clock: this.clock, log });
    this.api.beforeWrite = () => {
      this.tries++;
      if (this.error) throw this.error;
    };
  }

  record(count: number): void {
    for (let i = 0; i < count; i++)
      this.recorder.event({ ...pod, uid: `u${i}` }, "Normal", "A", "a");
  }

  /** Flushes while time passes. */
  async flush(): Promise<void> {
    let isFlushed = false;
    void this.recorder.flush().then(() => {
      isFlushed = true;
    });
    for (await nextTurn(); !isFlushed; await nextTurn()) this.clock.advance(10_000);
  }
}

const refused = new Error("connection refused");
const denied = forbidden(coreEvents, "a", "no");
const noNamespace = notFound({ resource: "namespaces" }, "default");
const terminating = new StatusError({
  ...denied.status,
  details: { causes: [{ reason: "NamespaceTerminating" }] },
});

test.each([
  ["an unreachable server", refused, 12, 1],
  ["a refusal", denied, 1, 1],
  ["a missing namespace", noNamespace, 1, 0],
  ["a terminating namespace", terminating, 1, 0],
])(
  "the tries and warnings for an Event that meets %s, after which the next is written",
  async (_, error, tries, warnings) => {
    const recording = new Recording(error);
    recording.record(1);
    await recording.flush();
    expect([recording.tries, recording.warnings.length]).toEqual([tries, warnings]);
    recording.error = undefined;
    recording.record(1);
    await recording.flush();
    expect([recording.api.all(coreEvents).length, recording.warnings.length]).toEqual([
      1,
      warnings,
    ]);
    expect(recording.infos.includes("Events are written again")).toBe(warnings > 0);
  },
);

test("a retry waits, for at most ten seconds", async () => {
  const recording = new Recording(refused);
  recording.record(1);
  await nextTurn();
  expect(recording.tries).toBe(1);
  expect(recording.clock.nextTimerDelay).toBeLessThanOrEqual(10_000);
});

test("a missing namespace does not end the writes of a recorder that stops, and later Events are ignored", async () => {
  const recording = new Recording(noNamespace);
  recording.record(40);
  await recording.recorder.stop();
  recording.record(1);
  await recording.flush();
  expect(recording.tries).toBe(40);
});

test("a recorder that gives up at its stop empties its queue", async () => {
  const recording = new Recording(denied);
  recording.record(40);
  await recording.recorder.stop();
  await recording.recorder.flush();
  expect(recording.tries).toBe(MIN_WRITES);
});

test("every flush waits for the last Event, also one that is recorded after another flush", async () => {
  const { api, recorder } = new Recording();
  for (const total of [20, 40]) {
    for (let i = total - 20; i < total; i++)
      recorder.event({ ...pod, uid: `u${total}` }, "Normal", `R${i}`, "a");
    const counts = [1, 2].map(() => recorder.flush().then(() => api.all(coreEvents).length));
    expect(await Promise.all(counts)).toEqual([total, total]);
  }
});

test.each([
  ["v1", EventRecorder],
  ["events.k8s.io/v1", SeriesRecorder],
] as const)(
  "in %s, a long message or annotation fills the queue, which is reported once",
  async (_, Recorder) => {
    const recording = new Recording(undefined, Recorder);
    const { recorder, api, warnings } = recording;
    recorder.event(pod, "Normal", "A", "x".repeat(MAX_QUEUED_BYTES / 4));
    recorder.event(pod, "Normal", "B", "b", {
      annotations: { a: "x".repeat(MAX_QUEUED_BYTES / 2) },
    });
    for (let i = 0; i < 2; i++) {
      recorder.event(pod, "Normal", `C${i}`, "c");
      await recorder.flush();
    }
    expect(api.writes.map(({ object }) => (object as coreV1.Event).reason)).toEqual(["C0", "C1"]);
    expect(warnings).toEqual(["Dropped events because the queue was full"]);
  },
);
