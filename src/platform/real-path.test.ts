import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isSamePath, realPath } from "./real-path.ts";

const dir = realpathSync(mkdtempSync(join(tmpdir(), "real-path-")));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

test("symbolic links are resolved, even if the end of the path does not exist yet", () => {
  mkdirSync(join(dir, "disk/deep"), { recursive: true });
  symlinkSync(join(dir, "disk"), join(dir, "link"));
  symlinkSync("disk/later/on", join(dir, "dangling"));
  symlinkSync("loop", join(dir, "loop"));
  const cases = [
    ["disk", "disk"],
    ["link", "disk"],
    ["link/deep/", "disk/deep"],
    ["link/new/er", "disk/new/er"],
    ["dangling", "disk/later/on"],
    ["dangling/more", "disk/later/on/more"],
  ];
  for (const [given, real] of cases) expect(realPath(join(dir, given!))).toBe(join(dir, real!));
  expect(() => realPath(join(dir, "loop"))).toThrow("ELOOP");
  expect(realPath("/")).toBe("/");
  expect(() => realPath("")).toThrow("the path is empty");
  expect(() => realPath(join(dir, "caf\uFFFD/new"))).toThrow("is not UTF-8");
  expect([
    isSamePath(join(dir, "link"), join(dir, "disk/")),
    isSamePath(join(dir, "loop"), join(dir, "disk")),
  ]).toEqual([true, false]);
});
