import { expect, test } from "bun:test";
import { Progress, type StepEvent } from "./progress.ts";
import { SLOW_STEP_THRESHOLD, StartMonitor } from "./start-monitor.ts";

class Recorder extends Progress {
  readonly waiting: string[] = [];
  step({ name, state, note }: StepEvent): void {
    if (state === "waiting") this.waiting.push(`${name}: ${note}`);
  }
}

test("a slow step is reported once for each problem that was logged since it began", () => {
  let now = 0;
  const recorder = new Recorder();
  const monitor = new StartMonitor(recorder, { elapsed: () => now }, new AbortController().signal);
  const after = (milliseconds: number) => {
    now += milliseconds;
    monitor.check();
    return recorder.waiting.splice(0);
  };
  monitor.step({ name: "etcd", state: "ready", note: "", took: 0 });
  monitor.recordProblem("an earlier problem");
  after(1);
  monitor.step({ name: "node a", state: "starting", note: "", took: 0 });
  expect(after(SLOW_STEP_THRESHOLD - 1)).toEqual([]);
  expect(after(1)).toEqual(["node a: still waiting; see 'kubun logs'"]);
  monitor.recordProblem("failed calling webhook");
  expect(after(1000)).toEqual([
    "node a: still waiting; last logged problem: failed calling webhook",
  ]);
  monitor.recordProblem("failed calling webhook");
  expect(after(1000)).toEqual([]);
  monitor.step({ name: "node a", state: "ready", note: "", took: now });
  monitor.recordProblem("a later problem");
  expect(after(SLOW_STEP_THRESHOLD)).toEqual([]);
});

test("an interrupt fails a step only once it is slow", async () => {
  let now = 0;
  const monitor = new StartMonitor(
    new Recorder(),
    { elapsed: () => now },
    AbortSignal.abort(new Error("interrupted")),
  );
  const [quick, stuck] = [
    monitor.run("etcd", async () => "done"),
    monitor.run("kubelet", () => new Promise(() => {})),
  ];
  monitor.check();
  expect(await quick).toBe("done");
  now = SLOW_STEP_THRESHOLD;
  monitor.check();
  await expect(stuck).rejects.toThrow("interrupted");
});
