import { expect, test } from "bun:test";
import { BatchQueue } from "./batches.ts";
import { NO_LEASE, Version } from "./types.ts";

/**
 * A queue with a version for each letter. Its blocks have two of them, and its batches six. That of
 * "x" is three times as large.
 */
function queueOf(keys: string) {
  const queue = new BatchQueue({ minValueBytes: 1, blockBytes: 20, batchBytes: 60 });
  const versions = new Map(
    [...keys].map((key) => [
      key,
      new Version(key, new Uint8Array(key === "x" ? 30 : 10), 1, 1, 1, NO_LEASE, 0),
    ]),
  );
  for (const version of versions.values()) queue.add(version);
  const take = (): string =>
    queue
      .takeBlock()
      .map((version) => version.keyString)
      .join("");
  return { queue, take, version: (key: string) => versions.get(key)! };
}

test("the oldest versions form a batch, whose blocks come in key order", () => {
  const { queue, take } = queueOf("gfedcba");
  expect([take(), take(), take(), queue.hasBlock]).toEqual(["bc", "de", "fg", false]);
});

test.each([
  ["c", ["de", "f"]],
  ["d", ["ce", "f"]],
  ["fe", ["cd"]],
  ["dfce", []],
])("versions %p that are deleted from a begun batch are in no block", (keys, expected) => {
  const { queue, take, version } = queueOf("abcdef");
  take();
  for (const key of keys) queue.delete(version(key));
  const blocks: string[] = [];
  while (queue.hasBlock) blocks.push(take());
  expect(blocks).toEqual(expected);
});

test("a version that is deleted from a begun batch and added again is in the next one", () => {
  const { queue, take, version } = queueOf("abcdefghijk");
  take();
  queue.delete(version("f"));
  queue.add(version("f"));
  expect([take(), take(), take()]).toEqual(["cd", "e", "fg"]);
});

test("a value that is larger than a block has one of its own", () => {
  const { queue, take } = queueOf("axyz");
  expect(queue.hasBlock).toBe(true);
  expect([take(), take(), take()]).toEqual(["a", "x", "yz"]);
});
