import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Payload, writeAtomically } from "./atomic-writer.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "aw-"));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const payload = (files: Record<string, string>, mode = 0o644): Payload =>
  new Map(Object.entries(files).map(([k, v]) => [k, { data: Buffer.from(v), mode }]));
const visible = () =>
  readdirSync(dir)
    .filter((f) => !f.startsWith(".."))
    .sort();

test("each name is a link through ..data to the newest files", async () => {
  expect(await writeAtomically(dir, payload({ a: "1", "d/b": "2" }, 0o400))).toBe(true);
  expect(visible()).toEqual(["a", "d"]);
  expect(readlinkSync(join(dir, "a"))).toBe("..data/a");
  expect([readFileSync(join(dir, "a"), "utf8"), readFileSync(join(dir, "d/b"), "utf8")]).toEqual([
    "1",
    "2",
  ]);
  expect(statSync(join(dir, "a")).mode & 0o777).toBe(0o400);
});

test("an update swaps all files at once and removes the old ones", async () => {
  await writeAtomically(dir, payload({ a: "1", gone: "x" }));
  const before = readlinkSync(join(dir, "..data"));
  await writeAtomically(dir, payload({ a: "2", b: "3" }));
  expect(visible()).toEqual(["a", "b"]);
  expect(readlinkSync(join(dir, "..data"))).not.toBe(before);
  expect(readdirSync(dir).filter((f) => f.startsWith("..")).length).toBe(2);
});

test("the same content is not written again", async () => {
  await writeAtomically(dir, payload({ a: "1", "d/b": "2" }));
  const before = readlinkSync(join(dir, "..data"));
  expect(await writeAtomically(dir, payload({ a: "1", "d/b": "2" }))).toBe(false);
  expect(readlinkSync(join(dir, "..data"))).toBe(before);
});

test("the next write repairs a crash after the swap, even with unchanged content", async () => {
  await writeAtomically(dir, payload({ a: "1", "d/b": "2" }));
  rmSync(join(dir, "a"));
  symlinkSync("..data/gone", join(dir, "gone"));
  mkdirSync(join(dir, "mount-point"));
  expect(await writeAtomically(dir, payload({ a: "1", "d/b": "2" }))).toBe(true);
  expect(visible()).toEqual(["a", "d", "mount-point"]);
  expect(readFileSync(join(dir, "a"), "utf8")).toBe("1");
  expect(await writeAtomically(dir, payload({ a: "1", "d/b": "2" }))).toBe(false);
});

test("a path that leads outside is refused", async () => {
  for (const path of ["../x", "a/../../x", "/x", "..data"])
    await expect(writeAtomically(dir, payload({ [path]: "" }))).rejects.toThrow(RangeError);
});

test("a volume that repeats one key beyond the limit writes nothing", async () => {
  const content = { data: Buffer.alloc(1 << 20), mode: 0o644 };
  const repeated: Payload = new Map(Array.from({ length: 65 }, (_, i) => [`copy${i}`, content]));
  await expect(writeAtomically(dir, repeated)).rejects.toThrow("exceed the limit of 64 MiB");
  expect(readdirSync(dir)).toEqual([]);
});

test.each([
  ["./a", "a"],
  ["a/", "a"],
  ["a/.", "a"],
  ["d//a", "d/a"],
  ["./d/./a//", "d/a"],
  ["./..a", "..a"],
  ["d/..a", "d/..a"],
])(
  "the item path %j is the file %j, which is written once and removed with its item",
  async (path, file) => {
    await writeAtomically(dir, payload({ [path]: "1" }));
    expect(readFileSync(join(dir, file), "utf8")).toBe("1");
    expect(await writeAtomically(dir, payload({ [path]: "1" }))).toBe(false);
    await writeAtomically(dir, payload({}));
    expect(readdirSync(dir)).toHaveLength(2);
  },
);

test("of two spellings of one path, the later wins", async () => {
  await writeAtomically(dir, payload({ a: "1", "./a": "2" }));
  expect(readFileSync(join(dir, "a"), "utf8")).toBe("2");
});

test("paths that cannot be files leave nothing behind", async () => {
  await expect(writeAtomically(dir, payload({ "./": "" }))).rejects.toThrow('invalid path: "./"');
  await expect(writeAtomically(dir, payload({ a: "", "a/b": "" }))).rejects.toThrow();
  expect(readdirSync(dir)).toEqual([]);
});

test("an error names the items of which one would be the other's directory", async () => {
  await expect(writeAtomically(dir, payload({ "x/y/z": "1", x: "2" }))).rejects.toThrow(
    'cannot write "x/y/z": "x" is a file of the volume too',
  );
  expect(readdirSync(dir)).toEqual([]);
});
