// @needs linux
import { expect, test } from "bun:test";
import {
  appendFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../testing/until.ts";
import { watchDirectory } from "./watch-directory.ts";

test("changes are reported for a directory with any name", async () => {
  const dir = mkdtempSync(join(tmpdir(), "watch-directory-"));
  try {
    const open = readdirSync("/proc/self/fd").length;
    for (const name of ["plain", "back\\slash", "other\\one", "é\n#%20"]) {
      mkdirSync(join(dir, name));
      const seen = Promise.withResolvers<string | null>();
      const watcher = watchDirectory(join(dir, name), seen.resolve);
      writeFileSync(join(dir, name, `in ${name}`), "");
      expect(await seen.promise).toBe(`in ${name}`);
      watcher.close();
    }
    // The runtime keeps one inotify descriptor for all watchers.
    await until(
      "the descriptors are closed",
      () => readdirSync("/proc/self/fd").length <= open + 1,
    );
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

test("a change that follows another at once is reported", async () => {
  const dir = mkdtempSync(join(tmpdir(), "watch-directory-"));
  const file = join(dir, "file");
  let seen = "";
  writeFileSync(file, "");
  const watcher = watchDirectory(dir, () => {
    seen = readFileSync(file, "utf8");
    if (seen.length % 2 === 1) appendFileSync(file, "b");
  });
  try {
    for (let round = 1; round <= 10; round++) {
      appendFileSync(file, "a");
      await until("the second change is seen", () => seen === "ab".repeat(round));
    }
  } finally {
    watcher.close();
    rmSync(dir, { recursive: true, force: true });
  }
});
