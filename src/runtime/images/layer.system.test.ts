import { afterAll, describe, expect, test } from "bun:test";
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { getXattr } from "../../platform/ffi.ts";
import { lacks } from "../../testing/needs.ts";
import { type RandomEntry, rawTar } from "../testing/random-layers.ts";
import { bytesOf, toByteString } from "./bytes.ts";
import { unpackLayer } from "./layer.ts";
import { MergedLayers } from "./merged-layers.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-layer-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
let n = 0;

const file = (name: string, more: Partial<RandomEntry> = {}): RandomEntry => ({
  name,
  type: "file",
  content: Buffer.from(name),
  ...more,
});
const directory = (name: string, more: Partial<RandomEntry> = {}): RandomEntry => ({
  name,
  type: "directory",
  mode: 0o755,
  ...more,
});

/** Unpacks layers onto each other; returns their directories, topmost first. */
async function unpacked(...layers: (RandomEntry[] | Buffer)[]): Promise<string[]> {
  const directories: string[] = [];
  for (const layer of layers) {
    const into = join(dir, `l${n++}`);
    mkdirSync(into);
    await unpackLayer(
      Readable.from([Array.isArray(layer) ? rawTar(layer) : layer]),
      into,
      async () => new MergedLayers(directories),
    );
    directories.unshift(into);
  }
  return directories;
}

const ownership = (path: string) => {
  const s = lstatSync(path);
  return [(s.mode & 0o7777).toString(8), s.uid, s.gid];
};

describe.skipIf(lacks("root"))("a layer", () => {
  test("takes directories that it has no entries for from the layers below", async () => {
    const below = [
      directory("tmp", { mode: 0o1777 }),
      directory("home/app", {
        mode: 0o700,
        uid: 1000,
        gid: 1001,
        mtime: 5_000_000_000n,
        xattrs: new Map([["user.of", Buffer.from("app")]]),
      }),
    ];
    const [top] = await unpacked(
      below,
      [file("etc/middle")],
      [file("tmp/x"), file("home/app/.rc"), file("new/x")],
    );
    expect(ownership(join(top!, "tmp"))).toEqual(["1777", 0, 0]);
    expect(ownership(join(top!, "home/app"))).toEqual(["700", 1000, 1001]);
    expect(ownership(join(top!, "new"))).toEqual(["755", 0, 0]);
    expect(lstatSync(join(top!, "home/app")).mtimeMs).toBe(5000);
    expect(Buffer.from(getXattr(join(top!, "home/app"), "user.of")!).toString()).toBe("app");
  });

  test("takes nothing from directories that a layer between has removed or replaced", async () => {
    const below = [
      directory("a", { mode: 0o700 }),
      directory("b/c", { mode: 0o700 }),
      directory("d/e", { mode: 0o700 }),
    ];
    const between = [
      file(".wh.a", { content: undefined }),
      directory("b"),
      file("b/.wh..wh..opq", { content: undefined }),
      file("d"),
    ];
    const [top] = await unpacked(below, between, [file("a/x"), file("b/c/x"), file("d/e/x")]);
    for (const name of ["a", "b/c", "d/e"])
      expect(ownership(join(top!, name))).toEqual(["755", 0, 0]);
  });

  test("keeps attributes and names as the bytes that they are", async () => {
    const capability = Buffer.from("0100000280040000000000000000000000000000", "hex");
    const name = `${toByteString("ä")}\xff`;
    const [top] = await unpacked([
      file("prog", {
        xattrs: new Map([
          ["security.capability", capability],
          ["trusted.overlay.opaque", Buffer.from("y")],
        ]),
      }),
      file(name),
      { name: "link", type: "symlink", linkname: "\xfe" },
      file("long/".repeat(40) + name),
    ]);
    expect(getXattr(join(top!, "prog"), "security.capability")).toEqual(capability);
    // An overlayfs attribute would redirect the kernel's lookups.
    expect(getXattr(join(top!, "prog"), "trusted.overlay.opaque")).toBeUndefined();
    expect(lstatSync(bytesOf(`${toByteString(top!)}/${name}`)).isFile()).toBe(true);
    expect(readdirSync(join(top!, "long/".repeat(40)), { encoding: "latin1" })).toEqual([name]);
  });

  test("keeps owners and times that overflow a ustar header", async () => {
    const [top] = await unpacked([
      file("f", { uid: 3_000_000, gid: 4_000_000_000, mtime: 1_600_000_000_123_456_789n }),
    ]);
    expect(ownership(join(top!, "f"))).toEqual(["644", 3_000_000, 4_000_000_000]);
    expect(lstatSync(join(top!, "f"), { bigint: true }).mtimeNs).toBe(1_600_000_000_123_456_789n);
  });

  test("can remove a directory and recreate it empty", async () => {
    for (const entries of [
      [file(".wh.a", { content: undefined }), directory("a")],
      [directory("a"), file(".wh.a", { content: undefined })],
    ]) {
      const [top, bottom] = await unpacked([file("a/old")], entries);
      expect(new MergedLayers([top!, bottom!]).find("/a/old")).toBeUndefined();
      expect(new MergedLayers([top!, bottom!]).find("/a")?.stats.isDirectory()).toBe(true);
    }
  });

  test("reaches nothing outside by a link in the place of a directory", async () => {
    const outside = join(dir, "outside");
    mkdirSync(join(outside, "sub"), { recursive: true });
    const before = lstatSync(join(outside, "sub")).mtimeMs;
    const [top] = await unpacked([
      directory("a/sub", { mtime: 0n }),
      { name: "a", type: "symlink", linkname: outside },
    ]);
    expect([
      lstatSync(join(outside, "sub")).mtimeMs,
      lstatSync(join(top!, "a")).isSymbolicLink(),
    ]).toEqual([before, true]);
  });

  test("can link to a file of a layer below", async () => {
    const [top] = await unpacked(
      [file("bin/tool", { mode: 0o4755, uid: 7 })],
      [{ name: "bin/other", type: "link", linkname: "bin/tool" }],
    );
    expect(ownership(join(top!, "bin/other"))).toEqual(["4755", 7, 0]);
    expect(statSync(join(top!, "bin/other")).ino).toBe(statSync(join(top!, "bin/tool")).ino);
    expect(readFileSync(join(top!, "bin/other"), "utf8")).toBe("bin/tool");
  });

  test.each([
    "gnu",
    "posix --sparse-version=0.0",
    "posix --sparse-version=0.1",
    "posix --sparse-version=1.0",
  ])("has sparse files as GNU tar packs them: --format=%s", async (format) => {
    const source = join(dir, `sparse${n++}`);
    mkdirSync(source);
    // More pieces than a header has room for, and a hole at the end.
    const content = Buffer.alloc(3 << 20);
    for (let i = 0; i < 30; i++) content.write(`piece ${i}`, i * 65_536);
    writeFileSync(join(source, "f"), content);
    const [top] = await unpacked(
      Buffer.from(
        await Bun.$`tar -C ${source} --sparse --format=${{ raw: format }} -cf - f`.arrayBuffer(),
      ),
    );
    expect(readFileSync(join(top!, "f")).equals(content)).toBe(true);
  });

  test("is rejected with a message if it is truncated, corrupt or of an unknown format", async () => {
    const whole = rawTar([file("a", { content: Buffer.alloc(2000, "x") }), file("b")]);
    const damaged = Buffer.from(whole);
    damaged[2570] = 1;
    const odd = Buffer.from(rawTar([file("a")]));
    odd.write("D", 156);
    odd.write(
      odd
        .subarray(0, 512)
        .reduce((sum, byte, i) => sum + (i >= 148 && i < 156 ? 32 : byte), 0)
        .toString(8)
        .padStart(6, "0"),
      148,
    );
    await expect(unpacked(whole.subarray(0, 1500))).rejects.toThrow(
      "the archive ends in the middle of a file",
    );
    await expect(unpacked(whole.subarray(0, 700 + 2048))).rejects.toThrow(
      "the archive ends in the middle of an entry",
    );
    await expect(unpacked(damaged)).rejects.toThrow("a header's checksum is wrong");
    await expect(unpacked(odd)).rejects.toThrow('"a" has an unsupported tar entry type ("D")');
    await expect(unpacked(Buffer.from("<html>".repeat(200)))).rejects.toThrow("not a tar archive");
  });
});
