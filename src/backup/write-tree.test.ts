// @needs linux
import { afterEach, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { listXattrs } from "../platform/ffi.ts";
import { removeTree } from "../platform/remove-tree.ts";
import { TreeReader } from "./read-tree.ts";
import { type EntryContent, entryOf, type FileEntry, type FilePart } from "./state.ts";
import { bytes, removeTemporaries, temporary, tree } from "./testing.ts";
import { TreeWriter } from "./write-tree.ts";

afterEach(removeTemporaries);

const VOLUME = "node/volumes/v";
const owner = { uid: process.getuid!(), gid: process.getgid!() };
const entry = (path: string, content: EntryContent): FilePart => ({
  ...entryOf(join(VOLUME, path), content),
  ...owner,
});
const directory = (path: string): FilePart => entry(path, { kind: "directory" });
const file = (path: string, size = 1): FilePart[] => [
  entry(path, { kind: "file", size }),
  { type: "data", offset: 0, bytes: bytes("x") },
];

async function written(parts: readonly FilePart[]): Promise<{ root: string; notes: string[] }> {
  const root = temporary();
  using writer = new TreeWriter(root);
  for (const part of [...["../..", "..", "."].map(directory), ...parts]) writer.add(part);
  await writer.finish();
  return { root, notes: writer.losses.notes() };
}

test("what the file system cannot hold is named, and costs no other file", async () => {
  const long = "n".repeat(300);
  const { root, notes } = await written([
    ...file("first"),
    directory(long),
    ...file(`${long}/inside`),
    entry("link", { kind: "hardlink", target: bytes(`${VOLUME}/${long}/inside`) }),
    ...file("huge", 2 ** 63),
    { type: "precopy", id: 1, size: 2 ** 63 },
    entry("copied", { kind: "file", size: 2 ** 63, precopy: 1 }),
    entry("symlink", { kind: "symlink", target: bytes("t".repeat(5000)) }),
    ...file("last"),
  ]);
  expect(tree(join(root, VOLUME))).toEqual(["first", "last"]);
  expect(readFileSync(join(root, VOLUME, "last"), "utf8")).toBe("x");
  const named = notes.map((line) => /v\/(\w+)"\.$/.exec(line)![1]);
  expect(named).toEqual([long, "link", "huge", "copied", "symlink"]);
});

test("an attribute that is too large for ext4 is either set or named", async () => {
  const large: FileEntry["xattrs"] = [["user.large", Buffer.alloc(8000, 1)]];
  const { root, notes } = await written([{ ...(directory("d") as FileEntry), xattrs: large }]);
  const kept = listXattrs(join(root, VOLUME, "d"));
  expect([...kept, ...notes].filter((each) => each.includes("user.large"))).toHaveLength(1);
});

test("a path may be longer than PATH_MAX, also as a link's target", async () => {
  const paths = Array.from({ length: 30 }, (_, i) =>
    `${"d".repeat(200)}/`.repeat(i + 1).slice(0, -1),
  );
  const deepest = `${paths.at(-1)}/file`;
  const link = entry("link", { kind: "hardlink", target: bytes(`${VOLUME}/${deepest}`) });
  const { root, notes } = await written([...paths.map(directory), ...file(deepest), link]);
  await using _ = { [Symbol.asyncDispose]: () => removeTree(root) };
  expect([notes, readFileSync(join(root, VOLUME, "link"), "utf8")]).toEqual([[], "x"]);
  const parts = [...new TreeReader().read(bytes(join(root, VOLUME)), bytes(VOLUME))];
  expect(parts.at(-1)).toMatchObject({ kind: "hardlink", target: bytes(`${VOLUME}/${deepest}`) });
});

test("a volume that could not be read to its end is taken back, but nothing inside one", async () => {
  const { root } = await written([...file("half"), { type: "discard", path: VOLUME }]);
  expect(tree(root)).toEqual(["node", "node/volumes"]);
  for (const path of [`${VOLUME}/link/x`, "node/volumes/..", "cluster.json"])
    await expect(written([{ type: "discard", path }])).rejects.toThrow("unexpected");
});
