// Generates the contents of a volume, and describes a directory tree without the code under test.
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import {
  cstring,
  libc,
  mkfifo,
  ptr,
  setFileTimes,
  setXattr,
} from "../../../../src/platform/ffi.ts";
import { seeded } from "../../../../src/testing/seed.ts";

/** Each sequence has its own limits, so that a fault with large values does not hide the others. */
export interface Random {
  (): number;
  maxDepth: number;
  maxAttribute: number;
  hasOddAttributeNames: boolean;
}

export function randomOf(seed: number): Random {
  const next = seeded(seed);
  const maxDepth = next() < 0.4 ? 60 : 3;
  const maxAttribute = next() < 0.3 ? 65_536 : 20;
  return Object.assign(next, { maxDepth, maxAttribute, hasOddAttributeNames: next() < 0.3 });
}

export const pick = <T>(random: Random, items: readonly T[]): T =>
  items[Math.floor(random() * items.length)]!;

/** Names are in Latin-1 here, so that each character is one byte. */
const at = (dir: number, name: string): Buffer =>
  Buffer.from(`/proc/self/fd/${dir}/${name}`, "latin1");

const noise = (random: Random, outputLength: number): Buffer =>
  createHash("shake256", { outputLength }).update(String(random())).digest();

const stems = [
  "table",
  "a b",
  "-rf",
  "line\nbreak",
  "\xff\xfe",
  "\xc3\xbc",
  "..x",
  "volumes",
  "\\",
];

function newName(random: Random, length = 0): string {
  return `${pick(random, stems)}${Math.floor(random() * 1e9)}`.padEnd(length, "n");
}

function addFile(random: Random, path: Buffer): void {
  const fd = fs.openSync(path, "wx");
  for (let extents = pick(random, [1, 1, 3]); extents > 0; extents--) {
    const bytes = noise(random, pick(random, [0, 1, 4096, 70_000, 1_100_000]));
    fs.writeSync(fd, bytes, 0, bytes.length, pick(random, [0, 0, 0, 5000, 2 ** 20 - 1, 9e6]));
  }
  if (random() < 0.2) fs.ftruncateSync(fd, fs.fstatSync(fd).size + 3e6);
  fs.closeSync(fd);
}

function addMetadata(random: Random, path: Buffer, hasMode: boolean): void {
  fs.lchownSync(path, pick(random, [0, 999, 2 ** 31 - 2]), pick(random, [0, 70_000]));
  if (hasMode) fs.chmodSync(path, pick(random, [0o644, 0o600, 0, 0o4755, 0o2770, 0o1777]));
  for (let count = pick(random, [0, 0, 1, 3]); count > 0; count--) {
    const text = newName(random).replace(random.hasOddAttributeNames ? "" : /^\D+/, "");
    const name = Buffer.from(`trusted.${text}`, "latin1");
    const length = Math.min(random.maxAttribute, pick(random, [0, 20, 3000, 8000, 65_536]));
    setXattr(path, name, noise(random, length));
  }
  setFileTimes(path, pick(random, [0n, -1_000_000_001n, 1_700_000_000_123_456_789n]));
}

/** Adds a few files to a directory, at some depth below it. */
export function addFiles(random: Random, root: string): void {
  let dir = fs.openSync(root, "r");
  const first = newName(random);
  fs.writeFileSync(at(dir, first), noise(random, 100));
  const top = fs.openSync(root, "r");
  const length = pick(random, [0, 0, 200, 255]);
  for (let depth = Math.min(random.maxDepth, pick(random, [0, 1, 3, 25, 60])); depth > 0; depth--) {
    const path = at(dir, newName(random, length));
    fs.mkdirSync(path);
    if (random() < 0.2) addMetadata(random, path, true);
    const child = fs.openSync(path, "r");
    fs.closeSync(dir);
    dir = child;
  }
  for (let count = 1 + Math.floor(random() * 4); count > 0; count--) {
    const path = at(dir, newName(random, pick(random, [0, length])));
    const kind = pick(random, ["file", "file", "file", "symlink", "link", "fifo", "directory"]);
    if (kind === "file") addFile(random, path);
    else if (kind === "link") fs.linkSync(at(top, first), path);
    else if (kind === "fifo") mkfifo(path, 0o600);
    else if (kind === "directory") fs.mkdirSync(path);
    else fs.symlinkSync(pick(random, ["..", "/nowhere", "x".repeat(4000)]), path);
    if (kind === "file" && random() < 0.3) fs.linkSync(path, at(top, newName(random)));
    addMetadata(random, path, kind !== "symlink");
  }
  fs.closeSync(dir);
  fs.closeSync(top);
}

export interface Tree {
  /** A line for each file, with its metadata and a digest of its content. */
  files: string;
  /** Each extended attribute with its file and its value's digest, and its name. */
  xattrs: Map<string, string>;
  /** Bytes on the disk. */
  allocated: number;
}

const digest = (bytes: Uint8Array | string): string =>
  createHash("sha1").update(bytes).digest("base64");

const buffer = Buffer.alloc(65_536);

function xattrsOf(path: Buffer): [name: string, digest: string][] {
  const size = BigInt(buffer.length);
  const listed = Number(libc().llistxattr(ptr(cstring(path)), ptr(buffer), size));
  const names = buffer.toString("latin1", 0, Math.max(0, listed)).split("\0").filter(Boolean);
  return names.map((name) => {
    const key = cstring(Buffer.from(name, "latin1"));
    const length = libc().lgetxattr(ptr(cstring(path)), ptr(key), ptr(buffer), size);
    return [name, digest(buffer.subarray(0, Number(length)))];
  });
}

/** Undefined if there is no such directory. */
export function describeTree(root: string): Tree | undefined {
  if (!fs.existsSync(root)) return undefined;
  const tree: Tree = { files: "", xattrs: new Map(), allocated: 0 };
  const firstNames = new Map<bigint, string>();
  function walk(directory: string | Buffer, prefix: string): void {
    const dir = fs.openSync(directory, "r");
    const names = fs.readdirSync(at(dir, ""), "buffer").map((name) => name.toString("latin1"));
    for (const name of names.sort()) {
      const path = at(dir, name);
      const id = digest(`${prefix}/${name}`);
      const stats = fs.lstatSync(path, { bigint: true });
      const content = stats.isFile()
        ? digest(fs.readFileSync(path))
        : stats.isSymbolicLink() && fs.readlinkSync(path);
      const { mode, uid, gid, mtimeNs, ino } = stats;
      const first = firstNames.getOrInsert(ino, id);
      tree.files += `${[id, mode, uid, gid, mtimeNs, content, first]}\n`;
      if (stats.isFile() && first === id) tree.allocated += Number(stats.blocks) * 512;
      for (const [key, value] of xattrsOf(path)) tree.xattrs.set(`${id} ${key} ${value}`, key);
      if (stats.isDirectory()) walk(path, id);
    }
    fs.closeSync(dir);
  }
  walk(root, "");
  return tree;
}
