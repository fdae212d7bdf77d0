// @needs linux
import { afterAll, expect, test } from "bun:test";
import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { diskUsage } from "./disk-usage.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-disk-usage-"));
afterAll(() => rmSync(dir, { recursive: true }));

test("counts hard links once, and follows no symbolic link", async () => {
  mkdirSync(join(dir, "a/b"), { recursive: true });
  writeFileSync(join(dir, "a/b/file"), Buffer.alloc(100_000, 1));
  const before = await diskUsage(join(dir, "a"));
  linkSync(join(dir, "a/b/file"), join(dir, "a/again"));
  symlinkSync("/", join(dir, "a/root"));
  const after = await diskUsage(join(dir, "a"));
  expect(before).toEqual({ bytes: expect.any(Number), inodes: 3 });
  expect(before.bytes).toBeGreaterThanOrEqual(100_000);
  expect(after.inodes).toBe(4);
  expect(after.bytes - before.bytes).toBeLessThan(10_000);
});

test("a missing path has no usage", async () => {
  expect(await diskUsage(join(dir, "none"))).toEqual({ bytes: 0, inodes: 0 });
});

test("directories nested beyond PATH_MAX do not fail the count", async () => {
  const chain = `${"d".repeat(99)}/`.repeat(30);
  for (const top of ["deep", "deeper"]) mkdirSync(join(dir, top, chain), { recursive: true });
  renameSync(join(dir, "deeper"), join(dir, "deep", chain, "deeper"));
  try {
    expect((await diskUsage(join(dir, "deep"))).inodes).toBeGreaterThan(30);
  } finally {
    renameSync(join(dir, "deep", chain, "deeper"), join(dir, "deeper"));
  }
});
