// @needs linux
import { afterAll, expect, test } from "bun:test";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mkdirInside, PathHandle, withPathInside } from "./secure-join.ts";

const dir = realpathSync(mkdtempSync(join(tmpdir(), "inside-")));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
const root = join(dir, "root");
mkdirSync(join(root, "sub"), { recursive: true });
mkdirSync(join(dir, "user"));
writeFileSync(join(root, "sub/file"), "inside");
writeFileSync(join(dir, "user/secret"), "outside");
symlinkSync("sub/file", join(root, "relative"));
symlinkSync(join(root, "sub"), join(root, "absolute"));
symlinkSync(join(dir, "user"), join(root, "out"));
symlinkSync("../user", join(root, "up"));
symlinkSync(join(dir, "user/later"), join(root, "dangling"));

const read = (path: string) => withPathInside(root, path, async (p) => readFileSync(p, "utf8"));

test("symbolic links may point within the directory, but not out of it", async () => {
  for (const path of ["sub/file", "relative", "absolute/file", "./sub//file"])
    expect(await read(path)).toBe("inside");
  for (const path of ["out/secret", "up/secret", "../user/secret"])
    await expect(read(path)).rejects.toThrow("is outside of allowed base");
  await expect(read("missing")).rejects.toThrow("ENOENT");
});

test("directories are created with the root's mode, and never outside it", () => {
  chmodSync(root, 0o2775);
  mkdirInside(root, "absolute/new/er");
  mkdirInside(root, "sub/new");
  expect(statSync(join(root, "sub/new/er")).mode & 0o7777).toBe(0o2775);
  for (const path of ["out/made", "up/made", "dangling", "dangling/made", "sub/../../made"])
    expect(() => mkdirInside(root, path)).toThrow();
  expect([existsSync(join(dir, "made")), readdirSync(join(dir, "user"))]).toEqual([
    false,
    ["secret"],
  ]);
});

test("replacing a directory with a symbolic link during the walk has no effect", () => {
  mkdirSync(join(root, "real"));
  using top = new PathHandle(root);
  using held = top.child("real");
  renameSync(join(root, "real"), join(root, "moved"));
  symlinkSync(join(dir, "user"), join(root, "real"));
  held.ensureDirectory("made", 0o755)[Symbol.dispose]();
  expect(() => top.child("real")).toThrow("unexpected symlink found");
  expect(() => top.ensureDirectory("real", 0o755)).toThrow("unexpected symlink found");
  expect([readdirSync(join(root, "moved")), readdirSync(join(dir, "user"))]).toEqual([
    ["made"],
    ["secret"],
  ]);
});
