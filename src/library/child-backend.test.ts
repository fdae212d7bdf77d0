// @integration
import { expect, test } from "bun:test";
import { configMaps } from "../client/resources.ts";
import { startBackend } from "./child-backend.ts";

/** More than the parent buffers. */
const BACKLOG = 1100;

/** Makes the writes while the reader waits, and returns how many events it then gets. */
async function readLate(values: string[]): Promise<number> {
  const backend = await startBackend({});
  await using _ = { [Symbol.asyncDispose]: () => backend.stop() };
  const api = backend.transport("admin", "system:masters");
  const collection = { ...configMaps, namespace: "default" };
  await api.create(collection, { metadata: { name: "a" } });
  const options = { fieldSelector: "metadata.name=a" };
  let count = -1;
  for await (const _ of api.watch(collection, options, new AbortController().signal)) {
    if (++count === values.length) break;
    for (const [i, value] of count === 0 ? values.entries() : [])
      await api.patch({ ...collection, name: "a" }, "merge", { data: { value: value + i } });
  }
  return count;
}

test("a watch that is read late misses no event", async () => {
  expect(await readLate(Array(BACKLOG).fill(""))).toBe(BACKLOG);
});

test("a watch that falls too far behind is closed, and not buffered", async () => {
  const values = [...Array(BACKLOG).fill(""), ...Array(40).fill("x".repeat(1_000_000))];
  expect(await readLate(values)).toBeLessThan(values.length);
});
