import { expect, test } from "bun:test";
import { copyBytes } from "./bytes.ts";

test.each([
  ["Uint8Array", Uint8Array.of(1, 2, 3, 4)],
  ["Buffer", Buffer.from([1, 2, 3, 4])],
])("copyBytes shares no memory with a %s", (_, bytes) => {
  const copies = [copyBytes(bytes), copyBytes(bytes, 1, 3), copyBytes(bytes, -1)];
  bytes.fill(0);
  expect(copies.map((copy) => [...copy])).toEqual([[1, 2, 3, 4], [2, 3], [4]]);
  expect(copies.map((copy) => copy.buffer.byteLength)).toEqual([4, 2, 1]);
});

test("the type checker rejects slice on bytes, which is a view if they are a Buffer", () => {
  const bytes: Uint8Array = Buffer.from([1]);
  // @ts-expect-error: see scripts/checks/bytes-slice.d.ts.
  const view: Uint8Array = bytes.slice();
  expect(view.buffer).toBe(bytes.buffer);
});
