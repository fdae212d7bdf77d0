// Which probes run as a pod changes, and what becomes of their outcomes.
import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { SimulatedClock, wait } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { RuntimeContainer } from "../../pod/runtime-pod.ts";
import { container, exited, makePod, runtimePod, sandbox } from "../../pod/testing.ts";
import { ProbeManager } from "./manager.ts";
import type { ProbeOutcome } from "./outcome.ts";

type Type = "startup" | "readiness" | "liveness";
/** `seconds` is how long the probe takes. */
type Answer = Partial<ProbeOutcome> & { seconds?: number };

const [passes, fails] = [() => ({ ok: true }), () => ({ ok: false })];

/** Probes the container `a-0`, which has just started. Times are seconds since then. */
function probed(
  probes: Partial<Record<Type, coreV1.Probe>>,
  answer: (second: number, type: Type) => Answer,
  nativeHistograms = false,
) {
  const clock = new SimulatedClock();
  const startedAt = clock.now();
  const second = (): number => (clock.now() - startedAt) / 1000;
  const runs: Record<Type, number[]> = { startup: [], readiness: [], liveness: [] };
  const addresses: string[] = [];
  const events: string[] = [];
  const manager = new ProbeManager({
    clock,
    nativeHistograms,
    async run({ exec }, { podIP }) {
      const type = exec!.command![0] as Type;
      runs[type].push(second());
      addresses.push(podIP);
      const { seconds, ...outcome } = answer(second(), type);
      if (seconds) await wait(clock, seconds * 1000);
      return { ok: false, output: "text", ...outcome };
    },
    onResultChanged() {},
    warn: (_, __, reason, message) => events.push(`${second()} ${reason}: ${message}`),
  });
  const fields = Object.entries(probes).map(([type, probe]) => [
    `${type}Probe`,
    { ...probe, exec: { command: [type] } },
  ]);
  // The probes lack the API server's defaults.
  const pod = {
    ...makePod(),
    spec: { containers: [{ name: "a", ...Object.fromEntries(fields) }] },
  };
  const own = container("a", { startedAt });
  function sync({
    label = "",
    containers = [own] as RuntimeContainer[],
    ip = "10.0.0.2",
    isTerminating = false,
  } = {}): void {
    const metadata = { ...pod.metadata, labels: { label } };
    const rt = runtimePod([sandbox({ ips: [ip] })], containers);
    manager.sync({ ...pod, metadata }, rt, isTerminating);
  }
  async function until(end: number): Promise<void> {
    while (second() + (clock.nextTimerDelay ?? Number.POSITIVE_INFINITY) / 1000 <= end) {
      clock.advance(clock.nextTimerDelay!);
      await nextTurn();
    }
    clock.advance((end - second()) * 1000);
  }
  sync();
  return { manager, own, sync, until, runs, addresses, events };
}

type Probed = ReturnType<typeof probed>;

test("by default, a container is killed after three failures, ten seconds apart", async () => {
  const t = probed({ liveness: {} }, fails);
  await t.until(60);
  expect([t.runs.liveness, t.manager.livenessFailed("a-0")]).toEqual([[10, 20, 30], true]);
});

test("a container that has become unready is probed on, and recovers", async () => {
  const t = probed({ readiness: { failureThreshold: 1 } }, (second) => ({ ok: second !== 12 }));
  await t.until(12);
  expect(t.manager.ready("a-0")).toBe(false);
  await t.until(22);
  expect(t.manager.ready("a-0")).toBe(true);
});

test("a container whose startup probe fails is never ready, and gets no other probes", async () => {
  const t = probed({ startup: {}, readiness: {}, liveness: {} }, fails);
  expect(t.manager.ready("a-0")).toBe(false);
  await t.until(60);
  expect(t.manager.startupFailed("a-0")).toBe(true);
  expect(t.runs).toMatchObject({ readiness: [], liveness: [] });
});

test("the other probes are timed from the end of a slow startup probe", async () => {
  const t = probed({ startup: {}, liveness: { periodSeconds: 2 } }, (second, type) =>
    type === "startup" && second === 10 ? { ok: true, seconds: 3 } : { ok: second > 10 },
  );
  await t.until(15);
  expect(t.runs.liveness).toEqual([14]);
});

test("an early probe that fails slowly is not repeated at once", async () => {
  const t = probed({ readiness: {} }, () => ({ seconds: 1.5 }));
  await t.until(5);
  expect(t.runs.readiness).toEqual([0, 2]);
});

test("a terminating pod's containers are not killed by probes, but can become unready", async () => {
  const t = probed({ readiness: {}, liveness: {} }, (second) => ({ ok: second === 0 }));
  await t.until(1);
  t.sync({ isTerminating: true });
  await t.until(60);
  expect([t.runs.liveness, t.manager.ready("a-0")]).toEqual([[], false]);
});

test.each<[string, (t: Probed) => void]>([
  ["its container has exited", (t) => t.sync({ containers: [exited("a", 0)] })],
  ["its pod is removed", (t) => t.manager.remove("u1")],
  ["the kubelet stops", (t) => t.manager.stop()],
])("a probe and its metrics end when %s", async (_, end) => {
  const t = probed({ liveness: {} }, passes);
  await t.until(15);
  end(t);
  await t.until(60);
  expect([t.runs.liveness, t.manager.workers]).toEqual([[10], []]);
});

test("the removal of a pod does not end another's probes", async () => {
  const t = probed({ liveness: {} }, passes);
  t.manager.remove("another");
  await t.until(10);
  expect(t.runs.liveness).toEqual([10]);
});

test("a probe that fails because its pod has begun to terminate is ignored", async () => {
  const t = probed({ liveness: { failureThreshold: 1 } }, () => ({ seconds: 2 }));
  await t.until(11);
  t.sync({ isTerminating: true });
  await t.until(15);
  expect([t.manager.livenessFailed("a-0"), t.events]).toEqual([false, []]);
});

test("probes go to the pod's current address", async () => {
  const t = probed({ liveness: {} }, passes);
  await t.until(10);
  t.sync({ ip: "10.0.0.3" });
  await t.until(20);
  expect(t.addresses).toEqual(["10.0.0.2", "10.0.0.3"]);
});

test.each<[string, coreV1.Probe, () => Answer, number, number[]]>([
  ["adds one probe of an unready container", {}, fails, 5, [0, 1, 2, 5, 12, 22]],
  ["adds none of a ready one", {}, passes, 5, [0, 12, 22]],
  ["adds none before the initial delay", { initialDelaySeconds: 8 }, passes, 5, [8, 12, 22]],
  ["adds one just after it", { initialDelaySeconds: 8 }, fails, 8, [8, 8, 12, 22]],
  [
    "waits for a probe that is failing",
    { periodSeconds: 60 },
    () => ({ seconds: 4 }),
    5,
    [0, 4, 8],
  ],
  ["adds none to a probe that is passing", {}, () => ({ ok: true, seconds: 4 }), 1, [0, 12, 22]],
])("a change of the pod %s", async (_, readiness, answer, changedAt, expected) => {
  const t = probed({ readiness }, answer);
  await t.until(changedAt);
  t.sync({ label: "changed" });
  await t.until(25);
  expect(t.runs.readiness).toEqual(expected);
});

test("an unready container is probed when another starts, but not when a dead one is removed", async () => {
  const t = probed({ readiness: {} }, fails);
  await t.until(4);
  t.sync({ containers: [t.own, container("b"), exited("c", 0)] });
  await t.until(6);
  t.sync({ containers: [t.own, container("b")] });
  await t.until(8);
  expect(t.runs.readiness).toEqual([0, 1, 2, 4]);
});

test("each outcome is counted with its duration, and all but a plain success have an Event", async () => {
  const answers: Answer[] = [{ ok: true }, { ok: true, warning: true }, {}, { errored: "unknown" }];
  const t = probed({ liveness: {} }, () => ({ ...answers.shift(), seconds: 2 }));
  await t.until(45);
  expect(t.manager.workers).toMatchObject([
    { results: { successful: 2, failed: 1, unknown: 1 }, duration: { sum: 8 } },
  ]);
  expect(t.events).toEqual([
    "22 ProbeWarning: Liveness probe warning: text",
    "32 Unhealthy: Liveness probe failed: text",
    "42 Unhealthy: Liveness probe errored and resulted in unknown state: text",
  ]);
});

test.each([false, true])("durations have native buckets only on request: %p", (isNative) => {
  const [worker] = probed({ liveness: {} }, passes, isNative).manager.workers;
  expect(worker!.duration.native !== undefined).toBe(isNative);
});
