// Build context exclusions for every builder: ignore files, plus data directories and backups, which contain cluster
// keys and are often inside a project. Paths are as in images/bytes.ts.
import { closeSync, lstatSync, openSync, readFileSync, readSync } from "node:fs";
import { posix } from "node:path";
import { backupMagic } from "../../platform/backup-magic.ts";
import { binary, bytesOf } from "../images/bytes.ts";
import { statOf } from "../images/layer-folders.ts";
import { namesIn } from "./layer.ts";
import { type Ignore, ignoreLines, ignoring, literal } from "./patterns.ts";

export interface Exclusions {
  /** Lines of a .dockerignore file. */
  patterns: string[];
  /** The data directories and backups that the user's own patterns would have let in. */
  withheld: string[];
}

/** Returns undefined for an unreadable or missing file, which no builder could copy either. */
function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (["EACCES", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

function isDataDir(path: string): boolean {
  if (path.endsWith("/.kubun")) return true;
  const file = `${path}/cluster.json`;
  return statOf(file)?.isFile() === true && /"runDir":\s*"[^"]*kubun/.test(readFileSync(bytesOf(file), "utf8"));
}

function isBackup(path: string): boolean {
  const head = Buffer.alloc(backupMagic.length);
  const fd = openSync(bytesOf(path), "r");
  try {
    readSync(fd, head);
  } finally {
    closeSync(fd);
  }
  return head.equals(backupMagic);
}

function* findKeys(root: string, ignored: Ignore, under = ""): Generator<string> {
  for (const name of ifReadable(() => namesIn(root + under)) ?? []) {
    const path = `${root}${under}/${name}`;
    const relative = bytesOf(path.slice(root.length + 1)).toString();
    const isIgnored = ignored(relative);
    if (isIgnored && !ignored.mayKeepBelow(relative)) continue;
    const stats = ifReadable(() => lstatSync(bytesOf(path)));
    if (stats?.isDirectory()) yield* ifReadable(() => isDataDir(path)) ? [relative] : findKeys(root, ignored, `${under}/${name}`);
    else if (stats?.isFile() && !isIgnored && ifReadable(() => isBackup(path))) yield relative;
  }
}

/** @throws Error if the directory is itself a data directory */
export function exclusionsOf(dir: string, dockerfile?: string): Exclusions {
  const root = binary(dir);
  if (isDataDir(root)) throw new Error(`${dir} is a cluster's data directory, which has private keys: build another directory`);
  const lines = ignoreLines(dir, dockerfile);
  const ignored = ignoring(lines);
  const found = [...findKeys(root, ignored)];
  // Only an exception that names one file in full, such as a CA certificate, is meant to apply to these.
  const wanted = lines
    .flatMap((line) => /^\s*!\s*\/*(.*\S)/.exec(line)?.[1] ?? [])
    .map((path) => posix.normalize(path))
    .filter(
      (path) => found.some((top) => `${path}/`.startsWith(`${top}/`)) && !ignored(path) && statOf(`${root}/${binary(path)}`)?.isFile(),
    );
  return {
    patterns: [...lines, ...found.map(literal), ...wanted.map((path) => `!${literal(path)}`)],
    withheld: found.filter((path) => !ignored(path) && !wanted.includes(path)),
  };
}
