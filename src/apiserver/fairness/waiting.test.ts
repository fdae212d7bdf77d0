// How long a request waits for its seats.
import { afterEach, beforeEach, expect, jest, test } from "bun:test";
import { defaultLevels, defaultSchemas } from "./defaults.ts";
import { FlowController, type Waiter } from "./fairness.ts";
import { type QueueRequest, QueueSet } from "./queues.ts";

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

test("a flow that has long used less than its share cannot starve another afterwards", () => {
  const queues = new QueueSet(10, { queues: 3, lengthLimit: 1000 });
  const running: [QueueRequest, number][] = [];
  let now = 0;
  const send = (flow: number, count: number): void => {
    for (let i = 0; i < count; i++) {
      const one: QueueRequest = { seats: 1, onDispatch: () => running.push([one, flow]) };
      queues.startRequest(one, [flow], now);
    }
  };
  /** Ends the oldest request, and sends another of its flow. Returns the flow. */
  const step = (): number => {
    now += 10;
    const [one, flow] = running.shift()!;
    send(flow, 1);
    queues.finish(one, now);
    return flow;
  };
  send(0, 1);
  send(1, 50);
  for (let i = 0; i < 5000; i++) step();
  send(0, 50);
  send(2, 50);
  const served = Array.from({ length: 400 }, step);
  expect(served.filter((flow) => flow === 2).length).toBeGreaterThan(150);
});
