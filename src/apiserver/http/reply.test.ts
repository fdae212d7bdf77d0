import { expect, test } from "bun:test";
import { getEventListeners } from "node:events";
import { pipeBody } from "./reply.ts";

test("a body that was passed on leaves no listener that would keep its request in memory", async () => {
  const { signal } = new AbortController();
  const listeners: number[] = [];
  const write = () => void listeners.push(getEventListeners(signal, "abort").length);
  await pipeBody(new Response("body").body!, {
    signal,
    write,
    flush() {},
    onShutdown: () => () => {},
  });
  expect([...listeners, getEventListeners(signal, "abort").length]).toEqual([1, 0]);
});
