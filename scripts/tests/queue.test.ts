import { expect, test } from "bun:test";
import { longestFirst, runQueue, type Slots, type Task } from "./queue.ts";

const never = new AbortController().signal;

const exactly = (count: number): Slots => ({ min: count, max: count, isIdle: async () => true });

function task(title: string, seconds: number, fields: Partial<Task> = {}): Task {
  return { title, seconds, after: [], cpu: "shared", run: async () => true, ...fields };
}

const titles = (tasks: readonly Task[]): string[] => tasks.map(({ title }) => title);

test("a short download comes before a long test if a longer one waits for it", () => {
  const tasks = [
    task("long", 50),
    task("download", 1),
    task("longer", 60, { after: ["download"] }),
    task("alone", 500, { cpu: "all" }),
    task("short", 2),
  ];
  expect(titles(longestFirst(tasks))).toEqual(["download", "longer", "long", "short", "alone"]);
});

test("tasks that exclude each other count as one long chain", () => {
  const tasks = [task("a", 50), task("b", 30, { cpu: "first" }), task("c", 40, { cpu: "first" })];
  expect(titles(longestFirst(tasks))).toEqual(["c", "b", "a"]);
});

test("the queue keeps to its slots, and never runs tasks together that conflict", async () => {
  const running = new Set<Task>();
  const seen: Task[][] = [];
  const tasks = (["first", "first", "all", "shared", "shared", "shared"] as const).map((cpu, i) => {
    const self: Task = task(`${cpu} ${i}`, 1, {
      cpu,
      async run() {
        running.add(self);
        seen.push([...running]);
        await Promise.resolve();
        return running.delete(self);
      },
    });
    return self;
  });
  expect(await runQueue(tasks, exactly(3), never)).toEqual([]);
  expect(seen).toHaveLength(tasks.length);
  expect(Math.max(...seen.map((together) => together.length))).toBe(3);
  for (const together of seen) {
    expect(together.filter(({ cpu }) => cpu === "first").length).toBeLessThan(2);
    if (together.some(({ cpu }) => cpu === "all")) expect(together).toHaveLength(1);
  }
});

test("a failed task stops only what waits for it", async () => {
  const tasks = [
    task("build", 1, { run: async () => false }),
    task("test", 1, { after: ["build"] }),
    task("lint", 1),
  ];
  expect(titles(await runQueue(tasks, exactly(1), never))).toEqual(["test"]);
});

test("beyond the minimum, each task needs a sample in which the machine was idle", async () => {
  const events: string[] = [];
  const finish = Promise.withResolvers<boolean>();
  const tasks = ["a", "b", "c"].map((title) =>
    task(title, 1, {
      run() {
        events.push(title);
        if (title === "c") finish.resolve(true);
        return finish.promise;
      },
    }),
  );
  const samples = [false, true, false, false, true];
  const isIdle = async (): Promise<boolean> => {
    events.push(samples[0] ? "idle" : "busy");
    return samples.shift()!;
  };
  await runQueue(tasks, { min: 1, max: 3, isIdle }, never);
  expect(events).toEqual(["a", "busy", "idle", "b", "busy", "busy", "idle", "c"]);
});
