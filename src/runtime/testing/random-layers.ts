// Generates seeded random layers with every entry type, implicit directories, whiteouts and
// non-UTF-8 names.
import { createHash } from "node:crypto";
import { lstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { getXattr, listXattrs } from "../../platform/ffi.ts";
import { bytesOf, toByteString } from "../images/bytes.ts";
import type { EntryType } from "../images/tar-reader.ts";
import { endOfArchive, paddingOf, type TarHeader, tarHeader } from "../images/tar-writer.ts";

export interface RandomEntry extends TarHeader {
  content?: Buffer;
}

/** A tar of these entries, names as in bytes.ts. */
export function rawTar(entries: readonly RandomEntry[]): Buffer {
  const parts = entries.map(({ content = Buffer.alloc(0), ...entry }) => [
    tarHeader({ ...entry, size: content.length }),
    content,
    paddingOf(content.length),
  ]);
  return Buffer.concat([...parts.flat(), endOfArchive]);
}

const allNames = ["a", "b", "bin", "x y", "\xff\xfe", toByteString("ä"), "n".repeat(120)];
const types: readonly EntryType[] = [
  "directory",
  "directory",
  "file",
  "file",
  "file",
  "symlink",
  "link",
  "fifo",
  "character-device",
];

/** Returns a path's parent directories. */
const parentDirs = (name: string): string[] =>
  name
    .split("/")
    .map((_, i, parts) => parts.slice(0, i).join("/"))
    .slice(1);

/** Layers of an image, lowest first, each a list of entries. */
export function randomLayers(random: () => number): RandomEntry[][] {
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!;
  const lowerDirs: string[] = [];
  const links = new Set<string>();
  const path = () => {
    const directory =
      random() < 0.5 && lowerDirs.length > 0
        ? `${pick(lowerDirs)}/`
        : random() < 0.4
          ? `${pick(allNames)}/`
          : "";
    return directory + pick(allNames);
  };
  const attributes = () => ({
    mode: pick([0o755, 0o700, 0o644, 0o1777, 0o4755, 0o2711]),
    uid: pick([0, 1000, 3_000_000]),
    gid: pick([0, 7]),
    mtime:
      BigInt(1_600_000_000 + Math.floor(random() * 1000)) * 1_000_000_000n +
      pick([0n, 123_456_789n]),
  });
  return Array.from({ length: 3 }, () => {
    const entriesByName = new Map<string, RandomEntry>();
    const entries: RandomEntry[] = [];
    const whitedOut = new Set<string>();
    for (let i = 0; i < 12; i++) {
      const name = path();
      // Skip entries that containerd rejects: a path that is both file and directory, or both added
      // and whited out. Also skip paths below a lower layer's link, where containerd uses older
      // metadata.
      if (
        parentDirs(name).some((p) => links.has(p)) ||
        parentDirs(name).some(
          (p) =>
            whitedOut.has(p) ||
            (entriesByName.has(p) && entriesByName.get(p)!.type !== "directory"),
        ) ||
        whitedOut.has(name)
      )
        continue;
      const implied = entries.some((e) => e.name.startsWith(`${name}/`));
      if (random() < 0.2 && !entriesByName.has(name) && !implied) {
        whitedOut.add(name);
        entries.push({ name: name.replace(/[^/]+$/, (base) => `.wh.${base}`), type: "file" });
        continue;
      }
      // Never replace a directory with a file: containerd would give the file the directory's
      // mtime.
      const type =
        implied || entriesByName.get(name)?.type === "directory" ? "directory" : pick(types);
      // containerd drops the capabilities of hard-linked files.
      const files = [...entriesByName.values()].filter(
        (e) => e.type === "file" && e.name !== name && e.xattrs === undefined,
      );
      if (type === "link" && files.length === 0) continue;
      const target = type === "link" ? pick(files) : undefined;
      const entry: RandomEntry = {
        ...(target ?? attributes()),
        name,
        type,
        linkname: target?.name ?? (type === "symlink" ? pick(["a", "../b", "/bin", "\xff"]) : ""),
        content:
          type === "file"
            ? Buffer.from(`${name}${random()}`.repeat(1 + Math.floor(random() * 100)))
            : undefined,
        xattrs:
          type === "file" && random() < 0.3
            ? new Map([
                ["user.\xc3\xa4", Buffer.from([0, 255, 10, 61])],
                [
                  "security.capability",
                  Buffer.from("0100000280040000000000000000000000000000", "hex"),
                ],
              ])
            : undefined,
        ...(type === "character-device" ? { devmajor: 1, devminor: 3 } : {}),
      };
      for (const old of entriesByName.keys())
        if (old.startsWith(`${name}/`) && type !== "directory") entriesByName.delete(old);
      entriesByName.set(name, entry);
      entries.push(entry);
      if (type === "symlink") links.add(name);
      // Do not make a directory opaque if it has subdirectories in lower layers, because containerd
      // still looks into those.
      const hasLowerSubdirs = lowerDirs.some((directory) => directory.startsWith(`${name}/`));
      if (type === "directory" && !hasLowerSubdirs && random() < 0.3)
        entries.push({ name: `${name}/.wh..wh..opq`, type: "file" });
    }
    lowerDirs.push(
      ...[...entriesByName].filter(([, e]) => e.type === "directory").map(([name]) => name),
    );
    return entries;
  });
}

/** Returns the directories that a layer has files in, but no tar entry for. */
export function impliedDirs(layers: readonly RandomEntry[][]): Set<string> {
  const implied = layers.flatMap((entries) => {
    const names = new Set(entries.map((e) => e.name));
    return [...names].flatMap(parentDirs).filter((directory) => !names.has(directory));
  });
  return new Set(implied);
}

/** Describes each file by type, owner, time (unless in `untimed`), attributes and content. */
export function listing(root: string, untimed: ReadonlySet<string>): Record<string, string> {
  const found: Record<string, string> = {};
  const inodes = new Map<bigint, string>();
  const visit = (at: string) => {
    for (const name of (
      readdirSync(bytesOf(toByteString(root) + at), {
        encoding: "latin1" as BufferEncoding,
      }) as string[]
    ).sort()) {
      const path = `${at}/${name}`;
      const real = bytesOf(toByteString(root) + path);
      const s = lstatSync(real, { bigint: true, throwIfNoEntry: false });
      // overlayfs returns whiteouts from readdir in a non-merged directory.
      if (s === undefined) continue;
      const first = inodes.getOrInsert(s.ino, path);
      const content = s.isFile()
        ? createHash("sha1").update(readFileSync(real)).digest("hex").slice(0, 8)
        : s.isSymbolicLink()
          ? readlinkSync(real, { encoding: "latin1" as BufferEncoding })
          : s.rdev;
      const xattrs = listXattrs(real)
        .sort()
        .map((x) => `${x}=${Buffer.from(getXattr(real, x) ?? []).toString("hex")}`);
      const time = untimed.has(path.slice(1)) ? "" : s.mtimeNs;
      found[JSON.stringify(path)] = [
        s.mode.toString(8),
        s.isDirectory() ? "" : s.nlink,
        s.uid,
        s.gid,
        time,
        content,
        first === path ? "" : first,
        ...xattrs,
      ].join(" ");
      if (s.isDirectory()) visit(path);
    }
  };
  visit("");
  return found;
}
