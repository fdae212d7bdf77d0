import { afterAll, expect, test } from "bun:test";
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { ignoredPaths } from "./git.ts";

const scratch = mkdtempSync(join(tmpdir(), "kubun-git-"));
afterAll(() => rmSync(scratch, { recursive: true }));

test.skipIf(lacks("root", "git")).each([
  ["an account", 65_534],
  ["a UID without an account", 54_321],
])("root runs Git as the directory's owner, %s, and without its monitor", async (_, uid) => {
  chmodSync(scratch, 0o755);
  const dir = join(scratch, String(uid));
  const script = `git init --quiet ${dir}; cd ${dir}; echo a >.gitignore; touch a; git add .
    git config core.fsmonitor 'touch ${dir}/monitored;'; chown -R ${uid}:${uid} .`;
  await mustRun(["sh", "-ec", script]);
  expect(await ignoredPaths(dir)).toEqual(["/a"]);
  expect(existsSync(join(dir, "monitored"))).toBe(false);

  // Only root could read these rules, and Git would go on without them.
  rmSync(join(dir, ".gitignore"));
  writeFileSync(join(dir, ".gitignore"), "a", { mode: 0o600 });
  await expect(ignoredPaths(dir)).rejects.toThrow("Permission denied");
});
