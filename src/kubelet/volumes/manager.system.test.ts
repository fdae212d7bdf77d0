import { afterAll, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bindMount, detachAllUnder } from "../../platform/linux/mount.ts";
import { lacks } from "../../testing/needs.ts";
import { removePodDir } from "./manager.ts";

const root = process.getuid?.() === 0;

const dir = mkdtempSync(join(tmpdir(), "volumes-"));
afterAll(() => {
  if (root) detachAllUnder(dir);
  rmSync(dir, { recursive: true, force: true });
});

test.skipIf(lacks("root"))(
  "removing a pod directory behind a link keeps the user's files that are mounted in it",
  async () => {
    const target = join(dir, "disk/pods/u1/volume-subpaths/v/c/0");
    mkdirSync(target, { recursive: true });
    mkdirSync(join(dir, "user/deep"), { recursive: true });
    writeFileSync(join(dir, "user/deep/file"), "theirs");
    symlinkSync("disk", join(dir, "link"));
    bindMount(join(dir, "user"), target);
    await removePodDir(join(dir, "link"), "u1");
    expect(readdirSync(join(dir, "disk/pods"))).toEqual([]);
    expect(readFileSync(join(dir, "user/deep/file"), "utf8")).toBe("theirs");
  },
);

test("a pod UID cannot escape the pods directory", async () => {
  mkdirSync(join(dir, "kept/pods/u2"), { recursive: true });
  for (const uid of ["", ".", "..", "../../user", "u2/.."])
    await expect(removePodDir(join(dir, "kept"), uid)).rejects.toThrow("invalid pod UID");
  expect(existsSync(join(dir, "kept/pods/u2"))).toBe(true);
});
