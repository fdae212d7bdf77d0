import { expect, test } from "bun:test";
import { findCopies } from "./mechanisms.ts";

test.each([
  ["while (Date.now() < deadline) await delay(10);", "pollUntil"],
  ["cache.delete(cache.keys().next().value);", "LruCache"],
  ["await delay(Math.min(MAX, 100 * 2 ** failures));", "Backoff"],
  ["if (!tryLock(fd)) return;", "file-lock.ts"],
  ['import { execFile } from "node:child_process";', "platform/process.ts"],
  ["const isNode = /^node\\d*$/.test(name);", "layout.ts"],
  ['if (version >= "1.37") return;', "changes.ts"],
])("rejects %s", (line, remedy) => {
  expect(findCopies("dns/a.ts", `\n${line}`)).toEqual([expect.stringMatching(new RegExp(`^src/dns/a.ts:2: use .*${remedy}`))]);
});

test("accepts a listed variant", () => {
  expect(findCopies("store/wal/lock.ts", "tryLock(fd, mode);")).toEqual([]);
});
