import { expect, test } from "bun:test";
import { badRequest } from "../../api/status.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { TASK_TIMEOUT, TaskThread } from "./thread.ts";

const SOURCE = `onmessage = ({ data }) => {
  if (data === "loop") for (;;);
  if (data === "crash") throw new Error("crashed");
  postMessage(typeof data === "string" ? { value: data } : data);
};`;

function thread(clock = new SimulatedClock()) {
  const workers: Worker[] = [];
  const tasks = new TaskThread(
    () => workers[workers.push(new Worker(URL.createObjectURL(new Blob([SOURCE])))) - 1]!,
    clock,
  );
  return {
    run: (user: string, message: unknown) => tasks.run(user, () => message),
    [Symbol.dispose]: () => workers.at(-1)?.terminate(),
  };
}

test("users take turns, however many tasks one of them has queued", async () => {
  using tasks = thread();
  const order: unknown[] = [];
  await Promise.all(
    ["a1", "a2", "a3", "b1", "c1", "b2"].map(async (name) =>
      order.push(await tasks.run(name[0]!, name)),
    ),
  );
  expect(order).toEqual(["a1", "b1", "c1", "a2", "b2", "a3"]);
});

test("a task that never ends gets 504 at its deadline, and the next one a new worker", async () => {
  const clock = new SimulatedClock();
  using tasks = thread(clock);
  await tasks.run("a", "started");
  const [endless, next] = [
    tasks.run("a", "loop").catch((error: unknown) => error),
    tasks.run("b", "fine"),
  ];
  clock.advance(TASK_TIMEOUT);
  expect(await endless).toMatchObject({ code: 504 });
  expect(await next).toBe("fine");
});

test("a refusal keeps its Status, and a crash fails one task only", async () => {
  using tasks = thread();
  const failure = (message: unknown) => tasks.run("a", message).catch((error: unknown) => error);
  expect(await failure({ status: badRequest("no").status })).toMatchObject({
    code: 400,
    message: "no",
  });
  expect(String(await failure("crash"))).toContain("crashed");
  expect(await tasks.run("a", "fine")).toBe("fine");
});
