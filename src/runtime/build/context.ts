// The build context, which is the same for every builder. It excludes ignored files, and also data
// directories and backups, which contain a cluster's keys and are often inside a project. Without
// a Dockerfile, it excludes other credentials too, and what Git ignores.
// Paths are as in images/bytes.ts, and the root is "".

import { lstatSync, readFileSync, realpathSync, type Stats } from "node:fs";
import { posix } from "node:path";
import { backupMagic } from "../../platform/backup-magic.ts";
import { bytesOf, toByteString } from "../images/bytes.ts";
import { statOf } from "../images/merged-layers.ts";
import {
  isCredentialDirectory,
  isCredentialFile,
  isInDependency,
  MAX_CREDENTIAL_SIZE,
} from "./credentials.ts";
import { headOf, IgnoredFiles } from "./ignored-files.ts";
import type { NewFile } from "./image-root.ts";
import { fileAt, namesIn } from "./layer.ts";
import { compilePattern, IgnoreMatcher, ignoreLines } from "./patterns.ts";

const text = (name: string): string => bytesOf(name).toString();

/** Returns undefined for an unreadable or missing file, which no builder could copy either. */
function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (["EACCES", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? ""))
      return undefined;
    throw error;
  }
}

function isDataDir(path: string): boolean {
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
  const head = headOf(bytesOf(path), BBOLT_MAGIC.offset + 4);
  return (
    head.subarray(0, backupMagic.length).equals(backupMagic) ||
    (head.readUInt32LE(BBOLT_MAGIC.offset) === BBOLT_MAGIC.value && size % 512 === 32)
  );
}

function shortContent(path: string, stats: Stats | undefined): Buffer | undefined {
  if (!stats?.isFile() || stats.size > MAX_CREDENTIAL_SIZE) return undefined;
  return ifReadable(() => readFileSync(bytesOf(path)));
}

/** What a project's package.json says about its files. */
export interface ProjectFiles {
  /** The relative paths of the programs that it runs. */
  entryPoints?: readonly string[];
  /** The names of the dependencies that are copies of local directories. */
  localPackages?: readonly string[];
}

/** An exception such as !src/** lists what to build, and says nothing about the credentials there. */
const namesFile = (exception: string): boolean => !/\/\*+$/.test(exception);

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
  /** The same for other credentials. */
  readonly credentialPaths: string[] = [];
  /** The same for what Git ignores. */
  readonly gitIgnoredPaths: string[] = [];
  readonly #outputPaths: string[] = [];
  readonly #root: string;
  readonly #localPackages: readonly string[];
  /**
   * The literal paths of "!" rules in the ignore file. Only these, such as a CA certificate, may be
   * copied from a data directory.
   */
  readonly #explicitIncludes: readonly string[];
  /** Set if credentials are excluded: the "!" rules that bring one back. */
  readonly #wantedCredentials: readonly RegExp[] | undefined;

  /** The context of a build without a Dockerfile, where the user has not chosen what to copy. */
  static withoutCredentials(
    dir: string,
    lines = ignoreLines(dir, undefined),
    project: ProjectFiles = {},
  ): BuildContext {
    return new BuildContext(dir, undefined, lines, project);
  }

  /**
   * @param lines the ignore rules
   * @param project set if credentials and what Git ignores are left out
   * @throws Error if the directory is itself a data directory, or an ignore file is not valid
   */
  constructor(
    dir: string,
    dockerfile?: string,
    lines = ignoreLines(dir, dockerfile),
    project?: ProjectFiles,
  ) {
    this.dir = realpathSync(dir);
    this.#root = toByteString(this.dir);
    if (isDataDir(this.#root))
      throw new Error(
        `${dir} is a cluster's data directory, which has private keys: build another directory`,
      );
    const rules = IgnoreMatcher.of(lines);
    const exceptions = lines
      .flatMap((line) => /^\s*!\s*(.*\S)/.exec(line)?.[1] ?? [])
      .map((path) => posix.normalize(`/${path}`).replace(/\/$/, ""));
    this.#explicitIncludes = exceptions.map(toByteString);
    this.#localPackages = project?.localPackages ?? [];
    this.#wantedCredentials = project
      ? exceptions.filter(namesFile).map((pattern) => compilePattern(pattern, true))
      : undefined;
    const entryPoints = project?.entryPoints?.map((path) => posix.join(this.dir, path)) ?? [];
    const git = project && IgnoredFiles.at(this.dir, entryPoints);
    this.excludedPaths = new Set(this.#scan("", rules, false, git).excludedPaths);
  }

  /** The relative paths that are copied as dependencies or build output, although Git ignores them. */
  get copiedIgnoredPaths(): string[] {
    return this.#outputPaths.filter((path) => this.find(path)).map((path) => text(path.slice(1)));
  }

  /** The list in which to name a path that is left out although the ignore file keeps it. */
  #reasonToExclude(
    path: string,
    stats: Stats | undefined,
    git?: IgnoredFiles,
  ): string[] | undefined {
    const full = this.#root + path;
    const isDirectory = stats?.isDirectory();
    if (
      ifReadable(() => (isDirectory ? isDataDir(full) : stats?.isFile() && isBackup(full, stats)))
    )
      return this.sensitivePaths;
    const wanted = this.#wantedCredentials;
    if (!wanted || wanted.some((pattern) => pattern.test(text(path)))) return undefined;
    if (this.#isCredential(path, stats)) return this.credentialPaths;
    const type = isDirectory ? "directory" : stats?.isFile() ? "file" : "other";
    const kind = ifReadable(() => git?.classify(text(full), type));
    if (kind === "output") this.#outputPaths.push(path);
    return kind === "local" ? this.gitIgnoredPaths : undefined;
  }

  #isCredential(path: string, stats: Stats | undefined): boolean {
    if (isInDependency(path, this.#localPackages)) return false;
    return stats?.isDirectory()
      ? isCredentialDirectory(path)
      : isCredentialFile(path, () => shortContent(this.#root + path, stats));
  }

  #enter(directory: string, git: IgnoredFiles | undefined): IgnoredFiles | undefined {
    const full = text(this.#root + directory);
    if (this.#localPackages.some((name) => directory.endsWith(`/node_modules/${name}`)))
      return IgnoredFiles.inPackage(full);
    // A directory that the ignore file asks for is copied whole.
    const isWanted = this.#wantedCredentials?.some((pattern) => pattern.test(text(directory)));
    return isWanted && git?.classify(full, "directory") === "local" ? undefined : git?.enter(full);
  }

  /**
   * Yields the topmost credentials at or below a path of the context.
   * @param excluded the rules of COPY --exclude
   */
  *credentialsAt(path: string, excluded: IgnoreMatcher): Generator<string> {
    if (excluded.ignoresAll || isInDependency(`${path}/`)) return;
    const stats = ifReadable(() => lstatSync(bytesOf(this.#root + path)));
    if (!excluded.isIgnored && this.#isCredential(path, stats)) yield path;
    else if (stats?.isDirectory())
      for (const name of ifReadable(() => this.names(path)) ?? [])
        yield* this.credentialsAt(`${path}/${name}`, excluded.child(text(name)));
  }

  /**
   * Returns the topmost paths below a directory that are left out, and whether that is all of its
   * content.
   */
  #scan(
    directory: string,
    rules: IgnoreMatcher,
    isSensitive: boolean,
    git: IgnoredFiles | undefined,
  ): { excludedPaths: string[]; excludesAll: boolean } {
    const excludedPaths: string[] = [];
    let excludesAll = true;
    for (const name of ifReadable(() => namesIn(this.#root + directory)) ?? []) {
      const path = `${directory}/${name}`;
      const below = this.#excludedBelow(path, rules.child(text(name)), isSensitive, git);
      for (const one of below ?? [path]) excludedPaths.push(one);
      excludesAll &&= below === undefined;
    }
    return { excludedPaths, excludesAll };
  }

  /** Returns the topmost excluded paths below `path`, or undefined if `path` itself is excluded. */
  #excludedBelow(
    path: string,
    rules: IgnoreMatcher,
    isInSensitive: boolean,
    git: IgnoredFiles | undefined,
  ): string[] | undefined {
    if (rules.ignoresAll) return undefined;
    const stats = ifReadable(() => lstatSync(bytesOf(this.#root + path)));
    const isDirectory = stats?.isDirectory();
    if (!isDirectory && rules.isIgnored) return undefined;
    const reason = isInSensitive ? undefined : this.#reasonToExclude(path, stats, git);
    const isSensitive = isInSensitive || reason !== undefined;
    const isExplicitlyIncluded = !isDirectory && this.#explicitIncludes.includes(path);
    if (!rules.isIgnored && !isExplicitlyIncluded) reason?.push(text(path.slice(1)));
    if (!isDirectory) return isSensitive && !isExplicitlyIncluded ? undefined : [];
    if (isSensitive && !this.#explicitIncludes.some((named) => named.startsWith(`${path}/`)))
      return undefined;
    const { excludedPaths, excludesAll } = this.#scan(
      path,
      rules,
      isSensitive,
      this.#enter(path, git),
    );
    // An excluded directory is kept only if some of its content is included.
    return excludesAll && (isSensitive || rules.isIgnored) ? undefined : excludedPaths;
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
