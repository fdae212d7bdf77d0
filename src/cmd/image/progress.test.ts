import { expect, test } from "bun:test";
import { describeTransfers, withProgress } from "./progress.ts";

test("the transfers of all nodes are added up", () => {
  const transfer = (done: number) => ({ name: "a", done: done << 20, total: 4 << 20 });
  expect(describeTransfers([transfer(1), transfer(2)])).toBe("3.0 MiB of 8.0 MiB (37%)");
  expect(describeTransfers([])).toBe("");
});

test("a terminal shows the state on one line, which is erased at the end", async () => {
  const written: string[] = [];
  const { promise, resolve } = Promise.withResolvers<number>();
  const screen = { isTTY: true, write: (text: Uint8Array) => resolve(written.push(String(text))) };
  await withProgress("pulling", () => "half", promise, screen);
  expect(written).toEqual(["\r\x1b[Kpulling: half", "\r\x1b[K"]);
});

test("a pipe gets no progress", async () => {
  const written: string[] = [];
  expect(
    await withProgress("pulling", () => "half", Promise.resolve(1), {
      write: (text) => written.push(String(text)),
    }),
  ).toBe(1);
  expect(written).toEqual([]);
});
