import { expect, test } from "bun:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { cstring, ptr } from "./ffi.ts";

test("the buffers of a call's arguments survive a garbage collection", async () => {
  const buffers = ["source", "target", "type", "data"].map((text) => new WeakRef(cstring(text)));
  for (const buffer of buffers) ptr(buffer.deref()!);
  // A WeakRef keeps its target until the end of the turn.
  await nextTurn();
  Bun.gc(true);
  expect(buffers.map((buffer) => buffer.deref()?.toString())).toEqual([
    "source\0",
    "target\0",
    "type\0",
    "data\0",
  ]);
});
