// The build context, which is the same for every builder. It excludes ignored files, and also data
// directories and backups, which contain a cluster's keys and are often inside a project.
// Paths are as in images/bytes.ts, and the root is "".

import { lstatSync, readFileSync, realpathSync, type Stats } from "node:fs";
import { backupMagic } from "../../platform/backup-magic.ts";
import { bytesOf, toByteString } from "../images/bytes.ts";
import { statOf } from "../images/merged-layers.ts";
import { headOf } from "./credentials.ts";
import type { NewFile } from "./image-root.ts";
import { fileAt, namesIn } from "./layer.ts";
import { exceptionsOf, IgnoreMatcher, ignoreLines } from "./patterns.ts";

const text = (name: string): string => bytesOf(name).toString();

/** Returns undefined for an unreadable or missing file, which no builder could copy either. */
export function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (["EACCES", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? ""))
      return undefined;
    throw error;
  }
}

export function isDataDir(path: string): boolean {
  if (path.endsWith("/.kubun")) return true;
  // The store of a local cluster is beside its data directory, and can outlast it.
  if (path.endsWith("/default.etcd"))
    return [".kubun-private", "../.kubun-local"].some((name) => statOf(`${path}/${name}`));
  const file = `${path}/cluster.json`;
  return (
    statOf(file)?.isFile() === true &&
    /"runDir":\s*"[^"]*kubun/.test(readFileSync(bytesOf(file), "utf8"))
  );
}

/** A snapshot of etcd is a bbolt file with a SHA-256 digest after its last page. */
const BBOLT_MAGIC = { value: 0xed0cdaed, offset: 16 };

function isBackup(path: string, { size }: Stats): boolean {
  const head = headOf(path, BBOLT_MAGIC.offset + 4);
  return (
    head.subarray(0, backupMagic.length).equals(backupMagic) ||
    (size % 512 === 32 && head.readUInt32LE(BBOLT_MAGIC.offset) === BBOLT_MAGIC.value)
  );
}

export class BuildContext {
  /** The directory on this machine, without symbolic links. */
  readonly dir: string;
  /** The topmost excluded paths. */
  readonly excludedPaths: ReadonlySet<string>;
  /**
   * The relative paths of data directories and backups that were excluded although no ignore
   * pattern matches them.
   */
  readonly sensitivePaths: string[] = [];
  readonly #root: string;
  readonly #excluded: string[] = [];
  readonly #leftOut: ReadonlySet<string>;
  /**
   * The literal paths of "!" rules in the ignore file. Only these, such as a CA certificate, may be
   * copied from a data directory.
   */
  readonly #explicitIncludes: readonly string[];

  /**
   * @param lines the ignore rules
   * @param leftOut more paths to exclude
   * @throws Error if the directory is itself a data directory, or an ignore file is not valid
   */
  constructor(
    dir: string,
    dockerfile?: string,
    lines = ignoreLines(dir, dockerfile),
    leftOut: ReadonlySet<string> = new Set(),
  ) {
    this.dir = realpathSync(dir);
    this.#root = toByteString(this.dir);
    if (isDataDir(this.#root))
      throw new Error(
        `${dir} is a cluster's data directory, which has private keys: build another directory`,
      );
    this.#explicitIncludes = exceptionsOf(lines).map(toByteString);
    this.#leftOut = leftOut;
    this.#scan("", IgnoreMatcher.of(lines), false);
    this.excludedPaths = new Set(this.#excluded);
  }

  /** Records what is excluded below a directory. Returns whether any entry is kept. */
  #scan(directory: string, rules: IgnoreMatcher, isSensitive: boolean): boolean {
    let keepsAny = false;
    for (const name of ifReadable(() => namesIn(this.#root + directory)) ?? []) {
      const path = `${directory}/${name}`;
      const before = this.#excluded.length;
      if (this.#keeps(path, rules.child(text(name)), isSensitive)) keepsAny = true;
      // A directory stands for its entries.
      else this.#excluded.splice(before, Number.POSITIVE_INFINITY, path);
    }
    return keepsAny;
  }

  #keeps(path: string, rules: IgnoreMatcher, isInSensitive: boolean): boolean {
    if (rules.ignoresAll || this.#leftOut.has(path)) return false;
    const full = this.#root + path;
    const stats = ifReadable(() => lstatSync(bytesOf(full)));
    const isDirectory = stats?.isDirectory();
    if (!isDirectory && rules.isIgnored) return false;
    const hasKeys =
      !isInSensitive &&
      ifReadable(() => (isDirectory ? isDataDir(full) : stats?.isFile() && isBackup(full, stats)));
    const isSensitive = isInSensitive || hasKeys === true;
    const isExplicitlyIncluded = !isDirectory && this.#explicitIncludes.includes(path);
    if (hasKeys && !rules.isIgnored && !isExplicitlyIncluded)
      this.sensitivePaths.push(text(path.slice(1)));
    if (!isDirectory) return !isSensitive || isExplicitlyIncluded;
    if (isSensitive && !this.#explicitIncludes.some((named) => named.startsWith(`${path}/`)))
      return false;
    // An excluded directory is kept only if some of its content is included.
    return this.#scan(path, rules, isSensitive) || !(isSensitive || rules.isIgnored);
  }

  /**
   * Returns the file at a path, or undefined if it is missing or excluded. The path's parents must
   * not be symbolic links.
   */
  find(path: string): NewFile | undefined {
    for (let at = path; at !== ""; at = at.slice(0, at.lastIndexOf("/")))
      if (this.excludedPaths.has(at)) return undefined;
    return statOf(this.#root + path) && fileAt(this.#root + path);
  }

  names(directory: string): string[] {
    return namesIn(this.#root + directory).filter(
      (name) => !this.excludedPaths.has(`${directory}/${name}`),
    );
  }

  /**
   * Recursively yields the files of `directory` with paths relative to it, each directory before
   * its content.
   * @param excluded the rules of COPY --exclude
   */
  *files(
    directory = "",
    excluded = IgnoreMatcher.of([]),
    under = "",
  ): Generator<[path: string, file: NewFile]> {
    for (const name of this.names(directory + under)) {
      const [path, rules] = [`${under}/${name}`, excluded.child(text(name))];
      const file = rules.ignoresAll ? undefined : fileAt(this.#root + directory + path);
      if (file === undefined) continue;
      const below = file.type === "directory" ? [...this.files(directory, rules, path)] : [];
      if (!rules.isIgnored || below.length > 0) yield [path, file];
      yield* below;
    }
  }
}
