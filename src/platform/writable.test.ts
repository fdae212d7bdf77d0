import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { whyUnwritable } from "./writable.ts";

const root = realpathSync(mkdtempSync(join(tmpdir(), "kubun-writable-")));
afterAll(() => rmSync(root, { recursive: true }));

mkdirSync(join(root, "dir"));
writeFileSync(join(root, "file"), "");
symlinkSync("loop", join(root, "loop"));
symlinkSync("dir/new", join(root, "dangling"));
symlinkSync("file/new", join(root, "into-file"));

test.each([
  ["file", "file"],
  ["dir", "directory"],
  ["dir/a/b", "file"],
  ["dir/a/b", "directory"],
  ["dangling", "file"],
] as const)("%s can be written as a %s", (path, kind) => {
  expect(whyUnwritable(join(root, path), kind)).toBeUndefined();
});

test.each([
  ["file", "directory", `${root}/file is a file`],
  ["file/a/b", "file", `${root}/file is a file`],
  ["dir", "file", `${root}/dir is a directory`],
  ["loop/a", "file", "ELOOP"],
  ["into-file", "file", "ENOTDIR"],
] as const)("%s cannot be written as a %s", (path, kind, reason) => {
  expect(whyUnwritable(join(root, path), kind)).toContain(reason);
});
