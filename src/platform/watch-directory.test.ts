// @needs linux
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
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
      const closed = new Promise<void>((done) => watcher.once("close", done));
      watcher.close();
      await closed;
    }
    // The runtime keeps one inotify descriptor for all watchers.
    expect(readdirSync("/proc/self/fd").length).toBeLessThanOrEqual(open + 1);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
