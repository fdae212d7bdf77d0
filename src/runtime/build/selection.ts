// Chooses the files of a build without a Dockerfile: what Git says belongs to the project, and what
// its program needs besides. Paths are as in images/bytes.ts, and the root is "".
import { existsSync, lstatSync, realpathSync, type Stats } from "node:fs";
import { basename, dirname } from "node:path";
import { bytesOf, toByteString } from "../images/bytes.ts";
import { statOf } from "../images/merged-layers.ts";
import { ifReadable, isDataDir } from "./context.ts";
import { ENV_FILE, GIT_DIRECTORY, headOf, isSecret, LOGIN } from "./credentials.ts";
import { ignoredPaths } from "./git.ts";
import { importedFiles } from "./imports.ts";
import { namesIn } from "./layer.ts";
import { compilePattern, exceptionsOf, IgnoreMatcher } from "./patterns.ts";

/** Git's rules do not apply in these directories. */
const OUTPUT =
  /\/(vendor|\.?venv|dist|build|out|target|generated|\.(next|nuxt|output|svelte-kit|react-router|vinxi))$/;
/** These have sources in other projects, so they are output only if they are ignored as a whole. */
const OUTPUT_IF_IGNORED = /\/(lib|bin|gen|public|static)$/;
const SCRIPT = /\.[cm]?[jt]sx?$/;
const COMPILED_SCRIPT = /\.([cm]?)js(\.map)?$/;
const ELF_MAGIC = "\x7fELF";

/** What a project's package.json files say about its files. */
export interface ProjectFiles {
  /** The programs that it runs. */
  entryPoints: readonly string[];
  /** The dependencies that are copies of local directories, and those directories on this machine. */
  localPackages: ReadonlyMap<string, string>;
}

export interface Selection {
  /** The topmost paths that are left out, besides those that .dockerignore excludes. */
  leftOut: Set<string>;
  /** The .env files and private keys among them. */
  secrets: string[];
  /** Those that are left out because Git ignores them. */
  ignored: string[];
  /** The copied paths that are named like other programs' logins. */
  logins: string[];
  /** The copied scripts, except those of published packages. */
  scripts: string[];
}

/** How Git's rules bear on a directory's entries: not at all, on each, or on the whole directory. */
type GitScope = "none" | "each" | "ignored";

const text = (name: string): string => bytesOf(name).toString();

function isCompiled(file: string): boolean {
  if (!COMPILED_SCRIPT.test(file)) return headOf(file, ELF_MAGIC.length).toString() === ELF_MAGIC;
  return ["$1ts", "tsx"].some((type) => statOf(file.replace(COMPILED_SCRIPT, `.${type}`)));
}

/** The paths, and the directories above them. */
function withParents(paths: readonly string[]): Set<string> {
  const all = new Set<string>();
  for (const path of paths) for (let at = path; at !== "/"; at = dirname(at)) all.add(at);
  return all;
}

class Selector {
  readonly #root: string;
  readonly #lines: readonly string[];
  readonly #project: ProjectFiles;
  readonly #entryPoints: Set<string>;
  /** The "!" rules that can copy a secret. One such as !src/** says nothing about those in src. */
  readonly #namedSecrets: RegExp[];
  readonly #repositories = new Map<string, Promise<string[]>>();
  readonly #ignoredByGit = new Set<string>();
  #imported = new Set<string>();
  #result!: Selection;

  constructor(dir: string, lines: readonly string[], project: ProjectFiles) {
    this.#root = toByteString(dir);
    this.#lines = lines;
    this.#project = project;
    this.#entryPoints = withParents(project.entryPoints);
    this.#namedSecrets = exceptionsOf(lines)
      .filter((pattern) => !/\/\*+$/.test(pattern))
      .map((pattern) => compilePattern(pattern, true));
  }

  /** @param imported the files to copy although Git ignores them */
  async select(imported: readonly string[]): Promise<Selection> {
    this.#imported = withParents(imported);
    this.#result = { leftOut: new Set(), secrets: [], ignored: [], logins: [], scripts: [] };
    await this.#askGit("", text(this.#root));
    await this.#visitEntries("", IgnoreMatcher.of(this.#lines), "each");
    // Other lines do not apply to dependencies.
    const exceptions = IgnoreMatcher.of(this.#lines.filter((line) => /^\s*!/.test(line)));
    for (const [path, source] of this.#project.localPackages) {
      const names = text(path).split("/").slice(1);
      const rules = names.reduce((above, name) => above.child(name), exceptions);
      await this.#askGit(path, source);
      await this.#visitEntries(path, rules, "each");
    }
    return this.#result;
  }

  async #askGit(directory: string, source: string): Promise<void> {
    for (const path of await this.#repositories.getOrInsertComputed(source, ignoredPaths))
      this.#ignoredByGit.add(directory + path);
  }

  /** Resolves to whether any entry is copied. */
  async #visitEntries(directory: string, rules: IgnoreMatcher, scope: GitScope): Promise<boolean> {
    const names = ifReadable(() => namesIn(this.#root + directory)) ?? [];
    // A submodule, or another repository inside this one.
    if (scope === "each" && names.includes(".git"))
      await this.#askGit(directory, text(this.#root + directory));
    let isAnyCopied = false;
    for (const name of names)
      if (await this.#visit(`${directory}/${name}`, rules.child(text(name)), scope))
        isAnyCopied = true;
    return isAnyCopied;
  }

  /** Resolves to whether the path is copied. */
  async #visit(path: string, rules: IgnoreMatcher, scope: GitScope): Promise<boolean> {
    const { leftOut, secrets, ignored, logins, scripts } = this.#result;
    const stats = ifReadable(() => lstatSync(bytesOf(this.#root + path)));
    if (!stats || (stats.isDirectory() ? rules.ignoresAll : rules.isIgnored)) return false;
    // Published packages are copied whole, and the context leaves out a cluster's keys.
    if (basename(path) === "node_modules") return scope !== "ignored";
    if (stats.isDirectory() && ifReadable(() => isDataDir(this.#root + path))) return false;

    const own = this.#scopeAt(path, stats, rules, scope);
    const isUnused = own === "ignored" && !this.#imported.has(path);
    const secret = isUnused
      ? ENV_FILE.test(path) && stats.isFile()
      : ifReadable(() => isSecret(this.#root, path, stats));
    if (secret && this.#namedSecrets.some((pattern) => pattern.test(text(path)))) return true;
    const isWithheld = secret || isUnused;
    const namedBefore = ignored.length;
    const isEntered = stats.isDirectory() && (!isWithheld || rules.mayIncludeBelow);
    const hasCopiedEntry = isEntered && (await this.#visitEntries(path, rules, own));
    if (!isWithheld || hasCopiedEntry) {
      if (LOGIN.test(path) && !rules.isIncluded) logins.push(path);
      if (SCRIPT.test(path) && stats.isFile()) scripts.push(path);
      return true;
    }
    // A directory stands for its entries.
    ignored.length = namedBefore;
    leftOut.add(path);
    if (!GIT_DIRECTORY.test(path)) (secret ? secrets : ignored).push(path);
    return false;
  }

  /** Git's scope at a path, from the one of its directory. */
  #scopeAt(path: string, stats: Stats, rules: IgnoreMatcher, above: GitScope): GitScope {
    if (above === "none" || rules.isIncluded) return "none";
    if (above === "each" && stats.isDirectory() && OUTPUT.test(path)) return "none";
    if (above === "each" && !this.#ignoredByGit.has(path)) return "each";
    const full = this.#root + path;
    // A generated package, such as Prisma's client, also reads files that it does not import.
    if (this.#imported.has(path) && existsSync(bytesOf(`${full}/package.json`))) return "none";
    const isOutput =
      above === "each" &&
      (this.#entryPoints.has(path) ||
        OUTPUT_IF_IGNORED.test(path) ||
        (stats.isFile() && ifReadable(() => isCompiled(full))));
    return isOutput ? "none" : "ignored";
  }
}

/**
 * @param lines those of .dockerignore
 * @throws Error if Git fails
 */
export async function selectFiles(
  dir: string,
  lines: readonly string[],
  project: ProjectFiles = { entryPoints: [], localPackages: new Map() },
): Promise<Selection> {
  const root = realpathSync(dir);
  const selector = new Selector(root, lines, project);
  const own = await selector.select([]);
  if (own.ignored.length === 0 || own.scripts.length === 0) return own;
  const imported = await importedFiles(
    root,
    own.scripts.map((path) => root + text(path)),
  );
  return await selector.select(imported.map((file) => toByteString(file.slice(root.length))));
}
