// Updates a set of files atomically (upstream's pkg/volume/util/atomic_writer.go). The files are in
// a timestamped directory, the symbolic link `..data` is swapped to it by rename, and each visible
// name links through `..data`.

import { closeSync, fchmodSync, fchownSync, openSync, writeFileSync } from "node:fs";
import {
  chown,
  lchown,
  lstat,
  readdir,
  readFile,
  readlink,
  rename,
  rm,
  symlink,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { PathHandle } from "../../platform/linux/secure-join.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { nextTurn } from "../../platform/time/timers.ts";

export interface FileContent {
  data: Buffer;
  /** Permission bits. */
  mode: number;
  /** The file's owner. Defaults to root. */
  uid?: number | undefined;
}

/** Files by relative path. */
export type Payload = Map<string, FileContent>;

/**
 * The maximum total size of the files, in bytes. An object has at most 1 MiB, but `items` can name
 * each key any number of times.
 */
const MAX_PAYLOAD = 64 << 20;
/** Milliseconds of writing before yielding to the event loop. */
const TIME_SLICE = 4;

const DATA_LINK = "..data";
const NEXT_DATA_LINK = "..data_tmp";
/**
 * Matches valid targets of `..data`. The link is not trusted, in case a container could write to
 * the volume.
 */
const TIMESTAMPED_DIR = /^\.\.\d{4}(_\d\d){5}\.\d+$/;

async function currentDataDir(dir: string): Promise<string | undefined> {
  try {
    const name = await readlink(join(dir, DATA_LINK));
    return TIMESTAMPED_DIR.test(name) ? name : undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

async function listFiles(dir: string, prefix = ""): Promise<string[]> {
  const files: string[] = [];
  for (const entry of await readdir(join(dir, prefix), { withFileTypes: true })) {
    const path = prefix ? `${prefix}/${entry.name}` : entry.name;
    if (entry.isDirectory()) files.push(...(await listFiles(dir, path)));
    else files.push(path);
  }
  return files;
}

const modeOf = ({ mode }: FileContent, { fsGroup }: Ownership): number =>
  fsGroup === undefined ? mode : mode | 0o040;

const directoryMode = ({ fsGroup }: Ownership): number => (fsGroup === undefined ? 0o755 : 0o2755);

async function matchesPayload(
  dir: string,
  payload: Payload,
  ownership: Ownership,
): Promise<boolean> {
  const files = new Set(await listFiles(dir));
  if (files.size !== payload.size) return false;
  for (const [path, content] of payload) {
    if (!files.has(path)) return false;
    const stat = await lstat(join(dir, path));
    if (!stat.isFile() || (stat.mode & 0o777) !== (modeOf(content, ownership) & 0o777))
      return false;
    if (!content.data.equals(await readFile(join(dir, path)))) return false;
  }
  return true;
}

const timeName = (now: Date) =>
  `..${now.toISOString().replace(/[-:]/g, "_").replace(/T/, "_").replace(/\..*$/, "")}.${Math.floor(Math.random() * 1e9)}`;

/**
 * Adds missing links and removes stale ones. Returns whether anything changed. Other entries are
 * kept, because runtimes create mount points here.
 */
async function syncVisibleLinks(dir: string, payload: Payload): Promise<boolean> {
  const topLevelNames = new Set([...payload.keys()].map((p) => p.split("/")[0]!));
  const present = await readdir(dir, { withFileTypes: true });
  const names = new Set(present.map((p) => p.name));
  const missing = [...topLevelNames].filter((t) => !names.has(t));
  const stale = present.filter(
    (p) => p.isSymbolicLink() && p.name !== DATA_LINK && !topLevelNames.has(p.name),
  );
  await Promise.all([
    ...missing.map(async (t) => {
      await symlink(join(DATA_LINK, t), join(dir, t));
      // With fs.protected_symlinks, a user cannot follow root's link here (kubernetes#137332).
      const uid = payload.get(t)?.uid;
      if (uid !== undefined) await lchown(join(dir, t), uid, -1);
    }),
    ...stale.map((p) => rm(join(dir, p.name), { force: true })),
  ]);
  return missing.length + stale.length > 0;
}

export interface Ownership {
  /** The group that owns every file. If it is set, the files are also made group-readable. */
  fsGroup?: number;
}

async function writeInside(
  directory: PathHandle,
  [name, ...rest]: string[],
  content: FileContent,
  ownership: Ownership,
): Promise<void> {
  const { fsGroup } = ownership;
  if (rest.length > 0) {
    using child = directory.ensureDirectory(name!, directoryMode(ownership));
    if (fsGroup !== undefined) await chown(child.path, 0, fsGroup);
    return writeInside(child, rest, content, ownership);
  }
  const fd = openSync(`${directory.path}/${name}`, "wx", content.mode);
  try {
    writeFileSync(fd, content.data);
    if (content.uid !== undefined || fsGroup !== undefined)
      fchownSync(fd, content.uid ?? 0, fsGroup ?? 0);
    fchmodSync(fd, modeOf(content, ownership));
  } finally {
    closeSync(fd);
  }
}

/** Returns the shortest spelling of a path: "./a//b/" is "a/b". Throws RangeError if it escapes. */
function cleanPath(path: string): string {
  const parts = path.split("/").filter((part) => part !== "" && part !== ".");
  if (path.startsWith("/") || path.startsWith("..") || parts.includes("..") || parts.length === 0)
    throw new RangeError(`invalid path: ${JSON.stringify(path)}`);
  return parts.join("/");
}

/** Throws RangeError if one file's path is the directory of another. */
function checkNesting(payload: Payload): void {
  for (const path of payload.keys())
    for (let parent = dirname(path); parent !== "."; parent = dirname(parent))
      if (payload.has(parent))
        throw new RangeError(
          `cannot write ${JSON.stringify(path)}: ${JSON.stringify(parent)} is a file of the volume too`,
        );
}

async function writeFiles(root: PathHandle, payload: Payload, ownership: Ownership): Promise<void> {
  if (ownership.fsGroup !== undefined) await chown(root.path, 0, ownership.fsGroup);
  let since = performance.now();
  for (const [path, content] of payload) {
    await writeInside(root, path.split("/"), content, ownership);
    if (performance.now() - since < TIME_SLICE) continue;
    await nextTurn();
    since = performance.now();
  }
}

/**
 * Makes a directory contain exactly the payload. Returns false if it already does. Throws
 * RangeError for an escaping path or too much data.
 */
export async function writeAtomically(
  dir: string,
  files: Payload,
  ownership: Ownership = {},
): Promise<boolean> {
  const payload: Payload = new Map(Array.from(files, ([path, file]) => [cleanPath(path), file]));
  if (payload.values().reduce((bytes, { data }) => bytes + data.length, 0) > MAX_PAYLOAD)
    throw new RangeError(`the files of the volume exceed the limit of ${MAX_PAYLOAD >> 20} MiB`);
  checkNesting(payload);
  using top = new PathHandle(dir);
  const before = await currentDataDir(dir);
  // Sync the visible links even if the content is unchanged: a kubelet may have been killed right
  // after it swapped `..data`.
  if (before !== undefined && (await matchesPayload(join(dir, before), payload, ownership)))
    return await syncVisibleLinks(dir, payload);

  const name = timeName(new Date());
  using root = top.ensureDirectory(name, directoryMode(ownership));
  try {
    await writeFiles(root, payload, ownership);
  } catch (error) {
    // Each retry would leave another directory behind.
    await removeTree(join(dir, name));
    throw error;
  }

  const next = join(dir, NEXT_DATA_LINK);
  await rm(next, { force: true });
  await symlink(name, next);
  await rename(next, join(dir, DATA_LINK));

  await syncVisibleLinks(dir, payload);
  if (before !== undefined) await removeTree(join(dir, before));
  return true;
}
