import { afterEach, beforeEach, describe, expect, setSystemTime, test } from "bun:test";
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { buildImage } from "./build.ts";
import { LayerDigests } from "./layer-digests.ts";
import { hasReliableTimes } from "./timestamps.ts";

const LARGE = 2 << 20;
let scratch: string;
let dir: string;
let file: string;

function write(content: string): void {
  writeFileSync(file, Buffer.alloc(LARGE, content));
  utimesSync(file, 1, 1);
}

beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), "kubun-digests-"));
  dir = join(scratch, "app");
  file = join(dir, "data");
  mkdirSync(dir);
  write("a");
  symlinkSync("missing", join(dir, "link"));
  setSystemTime(Date.now() + 60_000);
});
afterEach(() => {
  setSystemTime();
  rmSync(scratch, { recursive: true });
});

function build(importerKeepsLayers = true): Promise<{ id: string; hasLayer: boolean }> {
  const digests = new LayerDigests(join(scratch, "digests"));
  const base = () => Promise.reject(new Error("there is no base"));
  return buildImage({ dir, name: "app:1", digests, importerKeepsLayers, base }, async (image) => ({
    id: image.id,
    hasLayer: statSync(image.archive).size > LARGE,
  }));
}

describe.skipIf(lacks(["ext4, XFS, btrfs or F2FS", hasReliableTimes(tmpdir())]))("a layer", () => {
  test.each([
    ["a directory", undefined],
    ["FROM scratch", "FROM scratch\nCOPY . /"],
  ])("of %s is left out if it is unchanged, and the importer keeps it", async (_, dockerfile) => {
    if (dockerfile) writeFileSync(join(dir, "Dockerfile"), dockerfile);
    const { id } = await build();
    expect(await build()).toEqual({ id, hasLayer: false });
    expect(await build(false)).toEqual({ id, hasLayer: true });
  });

  test.each<[string, () => void]>([
    [
      "rewritten with its size and mtime",
      () => {
        const before = statSync(file).ctimeMs;
        // The test's clock is ahead, so the file's own must be seen to advance.
        while (statSync(file).ctimeMs === before) write("b");
      },
    ],
    ["renamed", () => renameSync(file, `${file}2`)],
    ["made executable", () => chmodSync(file, 0o755)],
    ["added", () => writeFileSync(`${file}2`, "")],
    ["removed", () => rmSync(join(dir, "link"))],
  ])("is packed again if a file is %s", async (_, change) => {
    const before = await build();
    change();
    const after = await build();
    expect(after).toEqual(await build(false));
    expect(after.id).not.toBe(before.id);
  });

  test("is not remembered while a file could change within the tick of its ctime", async () => {
    setSystemTime(statSync(file).ctimeMs + 1000);
    await build();
    expect(existsSync(join(scratch, "digests"))).toBe(false);
  });

  test("is not remembered while a file is open for writing", async () => {
    const fd = openSync(file, "r+");
    await build();
    closeSync(fd);
    expect((await build()).hasLayer).toBe(true);
    expect((await build()).hasLayer).toBe(false);
  });

  test("is packed again after a write to a mapped page, which changes no timestamp", async () => {
    const mapped = Bun.mmap(file);
    mapped[0] = 1;
    const before = await build();
    mapped[0] = 2;
    expect((await build()).id).not.toBe(before.id);
  });
});

test.skipIf(lacks(["/dev/shm", existsSync("/dev/shm")]))("tmpfs's times are not trusted", () => {
  expect(hasReliableTimes("/dev/shm")).toBe(false);
});
