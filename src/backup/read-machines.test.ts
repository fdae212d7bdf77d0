import { describe, expect, test } from "bun:test";
import { confine } from "./read-machines.ts";
import { type BackupPart, entryOf } from "./state.ts";

describe("a node's answer", () => {
  const request = { volumes: ["a", "b"] };
  const file = { kind: "file", size: 0 } as const;
  const link = (target: string) =>
    entryOf("restored-volumes/a/link", { kind: "hardlink", target: Buffer.from(target) });

  test.each<[string, BackupPart]>([
    ["a key", entryOf("pki/ca.key", file)],
    ["another volume", entryOf("restored-volumes/ab/file", file)],
    ["a link into another volume", link("restored-volumes/b/file")],
    ["objects", { type: "objects", revision: 1, objects: [] }],
    ["the end of another volume", { type: "volume", name: "c" }],
    ["the removal of a local volume", { type: "discard", path: "node/volumes/a" }],
  ])("is refused if it has %s", (_, part) => {
    expect(() => confine(part, request, 0)).toThrow("not asked for");
  });

  test("does not get a precopy for a file that has none", () => {
    const entry = entryOf("restored-volumes/a/file", file);
    expect(confine(entry, request, 100)).toEqual(entry);
  });

  test("keeps its own links, and gets its own precopies", () => {
    const own = link("restored-volumes/a/file");
    const parts = [
      own,
      { type: "precopy", id: 1, size: 0 } as const,
      entryOf("restored-volumes/b/f", { ...file, precopy: 1 }),
    ];
    expect(parts.map((part) => confine(part, request, 100))).toMatchObject([
      own,
      { id: 101 },
      { precopy: 101 },
    ]);
  });
});
