import { expect, test } from "bun:test";
import { getEventListeners } from "node:events";
import { pass } from "./reply.ts";

test("a body that was passed on leaves no listener that would keep its request in memory", async () => {
  const { signal } = new AbortController();
  const listeners: number[] = [];
  const write = () => void listeners.push(getEventListeners(signal, "abort").length);
  await pass(new Response("body").body!, { signal, write, flush() {}, whenEnding: () => () => {} });
  expect([...listeners, getEventListeners(signal, "abort").length]).toEqual([1, 0]);
});
