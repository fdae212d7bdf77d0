import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { tryLockDirectory, tryLockFile } from "./file-lock.ts";

test.each([
  ["directory", tryLockDirectory],
  ["file", (dir: string) => tryLockFile(join(dir, "lock"))],
])("a %s has one holder at a time, and releasing it twice is harmless", (_, lock) => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-lock-"));
  using _removed = { [Symbol.dispose]: () => rmSync(dir, { recursive: true }) };
  const first = lock(dir)!;
  expect(lock(dir)).toBeUndefined();
  first[Symbol.dispose]();
  using second = lock(dir);
  expect(second).toBeDefined();
  first[Symbol.dispose]();
  expect(lock(dir)).toBeUndefined();
});
