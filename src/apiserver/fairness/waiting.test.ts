// How long a request waits for its seats.
import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import { defaultLevels, defaultSchemas } from "./defaults.ts";
import { FlowController, type Waiter } from "./fairness.ts";

const request = {
  user: { name: "joe", groups: ["system:authenticated"] },
  verb: "get",
  path: "/a",
};

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

/** Queues a request at a level that has lent all its seats. */
function queue(waiter?: Partial<Waiter>) {
  let now = 0;
  const source = {
    levels: () => defaultLevels,
    schemas: () => defaultSchemas,
    generation: () => 0,
    setCondition() {},
  };
  const controller = new FlowController(source, {
    seats: 600,
    maxQueueWait: 15_000,
    now: () => now,
  });
  const flow = controller.classify(request);
  flow.level.queues.limit = 0;
  const signal = () => new AbortController().signal;
  const seats = controller.acquire(flow, request, 1, 0, { timeout: undefined, signal, ...waiter });
  const advance = (ms: number): void => {
    now += ms;
    jest.advanceTimersByTime(ms);
  };
  return { seats, queues: flow.level.queues, advance };
}

test("a level gets its lent seats back although no further request arrives", async () => {
  const { seats, queues, advance } = queue();
  expect(queues.waiting).toBe(1);
  advance(10_000);
  expect(await seats).toBeFunction();
});

test("a request waits for a quarter of its timeout", async () => {
  const { seats, queues, advance } = queue({ timeout: 4000 });
  advance(999);
  expect(queues.waiting).toBe(1);
  advance(1);
  await expect(seats).rejects.toThrow("Too many requests");
});

test("a request leaves the queue when its client disconnects", async () => {
  const client = new AbortController();
  const { seats, queues } = queue({ signal: () => client.signal });
  client.abort();
  await expect(seats).rejects.toThrow("Too many requests");
  expect(queues.waiting).toBe(0);
});
