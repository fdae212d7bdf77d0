// When probes run, and what becomes of containers that are slow to start.
import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { container, makePod, runtimePod, sandbox } from "../../pod/testing.ts";
import { ProbeManager } from "./manager.ts";
import { ProbeSchedule } from "./schedule.ts";

type Probes = Partial<Record<"startup" | "readiness" | "liveness", coreV1.Probe>>;

/**
 * Probes a container that is first reported `hookSeconds` after its start. Times are seconds since
 * the start.
 * @param answer "refused" while nothing listens
 */
function probed(
  probes: Probes,
  answer: (second: number, type: string) => boolean | "refused",
  hookSeconds = 0,
  role: "container" | "sidecar" | "adopted" = "container",
) {
  const clock = new SimulatedClock();
  const startedAt = clock.now();
  const second = (): number => (clock.now() - startedAt) / 1000;
  const runs: Record<string, number[]> = { startup: [], readiness: [], liveness: [] };
  const changes: string[] = [];
  const events: number[] = [];
  const manager = new ProbeManager({
    clock,
    async run({ exec }) {
      const type = exec!.command![0]!;
      runs[type]!.push(second());
      const result = answer(second(), type);
      return { ok: result === true, output: "", refused: result === "refused" };
    },
    onResultChanged() {
      const isKilled = manager.livenessFailed("a-0") || manager.startupFailed("a-0");
      const state = isKilled ? "killed" : manager.ready("a-0") ? "ready" : "unready";
      if (!changes.at(-1)?.startsWith(state) || state === "unready")
        changes.push(`${state} at ${Math.floor(second())}`);
    },
    warn: () => events.push(second()),
  });
  const fields = Object.entries(probes).map(([type, probe]) => [
    `${type}Probe`,
    { ...probe, exec: { command: [type] } },
  ]);
  const spec = { name: "a", ...Object.fromEntries(fields) };
  const pod = makePod(
    role === "sidecar"
      ? { initContainers: [{ ...spec, restartPolicy: "Always" }] }
      : { containers: [spec] },
  );
  const status = { containerID: "test://a-0", started: true, ready: true };
  if (role === "adopted") pod.status = { containerStatuses: [status as coreV1.ContainerStatus] };
  const rt = runtimePod([sandbox()], [container("a", { startedAt })]);
  const sync = (labels?: Record<string, string>): void =>
    manager.sync({ ...pod, metadata: { ...pod.metadata, labels } }, rt, false);
  clock.advance(hookSeconds * 1000);
  sync();
  async function until(end: number) {
    while (second() + (clock.nextTimerDelay ?? Number.POSITIVE_INFINITY) / 1000 <= end) {
      clock.advance(clock.nextTimerDelay!);
      await nextTurn();
    }
    clock.advance((end - second()) * 1000);
    return { runs, changes, events };
  }
  return { until, sync };
}

const listensAt = (start: number) => (second: number) => second >= start || "refused";

test.each<[Probes, number, string[]]>([
  [{ liveness: {} }, 25, []],
  [{ liveness: {} }, 31, ["killed at 30"]],
  [{ liveness: { failureThreshold: 1, periodSeconds: 60 } }, 59, []],
  [{ liveness: { initialDelaySeconds: 10 } }, 99, ["killed at 40"]],
  [{ liveness: { initialDelaySeconds: 15 } }, 99, ["killed at 40"]],
  [{ startup: {} }, 25, ["ready at 30"]],
  [{ startup: {} }, 31, ["killed at 30"]],
  [{ startup: {} }, 0.5, ["ready at 0"]],
  [{ readiness: {} }, 0, ["ready at 0"]],
  [{ readiness: {} }, 1.5, ["ready at 1"]],
  [{ readiness: {} }, 3, ["ready at 12"]],
  [{ readiness: { initialDelaySeconds: 5 } }, 0, ["ready at 5"]],
  [{ readiness: { initialDelaySeconds: 5 } }, 6, ["ready at 12"]],
  [{ readiness: { successThreshold: 3 } }, 0, ["ready at 12"]],
  [{ readiness: { periodSeconds: 300 } }, 3, ["ready at 77"]],
])("with %j, a server that listens after %d s becomes %j", async (probes, start, expected) => {
  expect((await probed(probes, listensAt(start)).until(100)).changes).toEqual(expected);
});

test.each(["readiness", "startup"])(
  "a %s probe misses a server that crashes within its first period",
  async (type) => {
    const t = probed({ [type]: {} }, (second) => (second > 3 && second < 8) || "refused");
    expect((await t.until(15)).changes).toEqual([]);
  },
);

test("a readiness probe that the container sees is repeated twice, and early failures have no Event", async () => {
  const { runs, events } = await probed({ readiness: {} }, () => false).until(25);
  expect(runs.readiness).toEqual([0, 1, 2, 12, 22]);
  expect(events).toEqual([2, 12, 22]);
});

test("a container that is ready early is next probed a period later", async () => {
  const t = probed({ readiness: { failureThreshold: 1 } }, (second) => second < 1);
  expect((await t.until(15)).changes).toEqual(["ready at 0", "unready at 12"]);
});

test("an early startup probe does not bring the other probes' failures forward", async () => {
  const probes = { startup: {}, readiness: { periodSeconds: 60 }, liveness: {} };
  const { runs } = await probed(probes, (_, type) => type === "startup").until(25);
  expect(runs).toEqual({ startup: [0, 10], readiness: [0, 1, 10], liveness: [20] });
});

test("the first liveness probe after a postStart hook is the next tick of its timer", async () => {
  expect((await probed({ liveness: {} }, () => true, 19.5).until(35)).runs.liveness).toEqual([30]);
});

test("a change of the pod probes an unready container, but a sync without one does not", async () => {
  const t = probed({ readiness: {} }, listensAt(3));
  await t.until(4);
  t.sync();
  await t.until(5);
  t.sync({ changed: "yes" });
  expect((await t.until(6)).changes).toEqual(["ready at 5"]);
});

test.each<[coreV1.Probe, number]>([
  [{ periodSeconds: 1 }, 2],
  [{ initialDelaySeconds: 12 }, 12],
])("with %j, the first readiness failure that counts is at %d s", async (readiness, second) => {
  expect((await probed({ readiness }, () => false).until(25)).events[0]).toBe(second);
});

test("a long period is shortened neither for a ready container nor for a starting one", async () => {
  const probe = { periodSeconds: 300 };
  const ready = await probed({ readiness: probe }, () => true).until(310);
  const starting = await probed({ startup: probe }, () => false).until(310);
  expect([ready.runs.readiness, starting.runs.startup]).toEqual([
    [0, 302],
    [0, 1, 300],
  ]);
});

test("probes of a refused connection slow down to four a second", async () => {
  const { runs } = await probed({ readiness: {} }, () => "refused").until(1.9);
  const [before, last] = runs.readiness!.slice(-2);
  expect(last! - before!).toBeCloseTo(0.25);
});

test("a probe counts although its timer fires a little early", () => {
  const schedule = new ProbeSchedule("Liveness", {}, { startedAt: 0, reportedAt: 0 });
  expect(schedule.begin(schedule.nextAt - 1)).toBe(false);
});

const database: Probes = { startup: { failureThreshold: 30 }, readiness: {}, liveness: {} };
/** A temporary server answers for 4 s, and the real one from 44 s. */
const setsItselfUp = (second: number) => second < 4 || second >= 44 || "refused";

test("liveness waits for a startup probe that was due, and its failure takes an early success back", async () => {
  const { runs, changes } = await probed(database, setsItselfUp).until(65);
  expect(runs.liveness).toEqual([60]);
  expect(changes).toEqual([
    "unready at 0",
    "ready at 0",
    "unready at 10",
    "unready at 50",
    "ready at 50",
  ]);
});

test("a container that passes only an early startup probe is killed when upstream's is", async () => {
  const { changes } = await probed({ startup: {} }, (second) => second < 4).until(65);
  expect(changes).toEqual(["ready at 0", "unready at 10", "killed at 30"]);
});

test("a kubelet that restarts does not trust a startup probe that may have been early", async () => {
  const early = await probed(database, setsItselfUp, 5, "adopted").until(65);
  expect(early.runs.liveness).toEqual([60]);
  const late = await probed(database, () => true, 15, "adopted").until(25);
  expect(late.runs).toMatchObject({ startup: [], liveness: [20] });
});

test("a sidecar gets no early startup probe, whose success would start the next container", async () => {
  const { runs } = await probed(database, setsItselfUp, 0, "sidecar").until(65);
  expect(runs.startup).toEqual([10, 20, 30, 40, 50]);
});

test("with a liveness probe and a short startup period, a container is started only once liveness applies", async () => {
  const probes = { startup: { periodSeconds: 1 }, liveness: { periodSeconds: 1 } };
  const { runs, changes } = await probed(probes, () => true).until(3);
  expect([runs.startup, runs.liveness, changes]).toEqual([[2], [3], ["ready at 2"]]);
});
