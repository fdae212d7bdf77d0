import { expect, test } from "bun:test";
import { EventQueue, MAX_QUEUED_BYTES, MIN_WRITES, type QueuedEvent } from "./event-queue.ts";

function takeAll<T>(queue: EventQueue<T>): QueuedEvent<T>[] {
  const taken: QueuedEvent<T>[] = [];
  for (let event = queue.take(); event; event = queue.take()) taken.push(event);
  return taken;
}

function backlogOf(count: number): EventQueue<number> {
  const queue = new EventQueue<number>();
  for (let i = 0; i < count; i++) queue.add(`pod-${i}`, 1000, i);
  return queue;
}

test.each([20, 128, 2500])("Events keep pace with a producer of %d concurrent writes", (writes) => {
  const queue = new EventQueue<number>();
  // In each round trip, every write in flight finishes.
  for (let round = 0; round < 60; round++) {
    const inFlight = takeAll(queue);
    for (let i = 0; i < writes; i++) queue.add(`${round}-${i}`, 1000, i);
    for (const event of inFlight) queue.done(event, true);
  }
  expect(queue.size).toBeLessThanOrEqual(8 * writes);
});

test("a backlog gets more writes only while the server serves them", () => {
  const queue = backlogOf(816);
  const first = takeAll(queue);
  expect(first).toHaveLength(MIN_WRITES);
  for (const event of first) queue.done(event, true);
  const second = takeAll(queue);
  expect(second).toHaveLength(100);
  for (const event of second) queue.done(event, false);
  expect(takeAll(queue)).toHaveLength(MIN_WRITES);
});

test("the limit is in bytes, and includes the Events that are being written", () => {
  const queue = new EventQueue<string>();
  expect(queue.add("a", MAX_QUEUED_BYTES - 10, "large")).toBe(true);
  const large = queue.take()!;
  expect(queue.add("b", 11, "too large")).toBe(false);
  expect(queue.add("b", 10, "small")).toBe(true);
  expect(queue.size).toBe(2);
  queue.done(large, true);
  expect(queue.add("a", MAX_QUEUED_BYTES - 10, "large again")).toBe(true);
  expect(takeAll(queue).map(({ value }) => value)).toEqual(["small", "large again"]);
});

test("an object's Events are taken one at a time, in order", () => {
  const queue = new EventQueue<number>();
  queue.add("a", 1, 1);
  queue.add("a", 1, 2);
  for (const expected of [1, 2, 3]) {
    const taken = takeAll(queue);
    expect(taken.map(({ value }) => value)).toEqual([expected]);
    queue.done(taken[0]!, true);
    queue.add("a", 1, expected + 2);
  }
});
