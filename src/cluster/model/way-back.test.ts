import { expect, test } from "bun:test";
import { existsSync, mkdtempDisposableSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expireWayBack, wayBackFile } from "./way-back.ts";

test.each([
  [0, true],
  [13.9, true],
  [14.1, false],
])("a copy from %p days ago is kept: %p", (days, isKept) => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "kubun-way-back-"));
  const file = wayBackFile(dir);
  const saved = new Date(Date.now() - days * 86_400_000);
  writeFileSync(file, "");
  utimesSync(file, saved, saved);
  expireWayBack(dir);
  expect(existsSync(file)).toBe(isKept);
});
