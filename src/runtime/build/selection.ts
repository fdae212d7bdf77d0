// Chooses the files of a build without a Dockerfile: what Git says belongs to the project, and what
// its program needs besides. Paths are as in images/bytes.ts, and the root is "".
import { existsSync, lstatSync, realpathSync, type Stats } from "node:fs";
import { dirname } from "node:path";
import { bytesOf, toByteString } from "../images/bytes.ts";
import { statOf } from "../images/merged-layers.ts";
import { ifReadable, isDataDir } from "./context.ts";
import { GIT_DIRECTORY, headOf, isSecret, LOGIN } from "./credentials.ts";
import { ignoredPaths } from "./git.ts";
import { importedFiles } from "./imports.ts";
import { namesIn } from "./layer.ts";
import { compilePattern, exceptionsOf, IgnoreMatcher } from "./patterns.ts";

/** Git's rules do not apply in these directories. */
const OUTPUT =
  /\/(vendor|\.?venv|dist|build|out|target|generated|\.(next|nuxt|output|svelte-kit|react-router|vinxi))$/;
/** These have sources in other projects, so they are output only if they are ignored as a whole. */
const OUTPUT_IF_IGNORED = /\/(lib|bin|gen|public|static)$/;
/** What only a test imports is not needed, and may be secret. These names are those of `bun test`. */
const SCRIPT = /(?<![._](test|spec))\.[cm]?[jt]sx?$/;
const COMPILED_SCRIPT = /\.([cm]?)js(\.map)?$/;
const ELF_MAGIC = "\x7fELF";

/** What a project's package.json files say about its files. These paths are text. */
interface ProjectFiles {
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
  /** The copied scripts on this machine, except tests and published packages. */
  scripts: string[];
}

/** How Git's rules bear on a directory's entries: not at all, on each, or on the whole directory. */
type GitScope = "none" | "each" | "ignored";

const text = (name: string): string => bytesOf(name).toString();

function isCompiled(file: string): boolean {
  if (!COMPILED_SCRIPT.test(file)) return headOf(file, ELF_MAGIC.length).toString() === ELF_MAGIC;
  return ["$1ts", "tsx"].some((type) => statOf(file.replace(COMPILED_SCRIPT, `.${type}`)));
}

/** The paths and the directories above them, as bytes. */
function withParents(paths: readonly string[]): Set<string> {
  const all = new Set<string>();
  for (const path of paths)
    for (let at = path; at !== "/"; at = dirname(at)) all.add(toByteString(at));
  return all;
}

/** Walks the project once. @param imported the files to copy although Git ignores them */
async function select(
  dir: string,
  lines: readonly string[],
  project: ProjectFiles,
  imported: readonly string[],
): Promise<Selection> {
  const root = toByteString(dir);
  const found: Selection = {
    leftOut: new Set(),
    secrets: [],
    ignored: [],
    logins: [],
    scripts: [],
  };
  const needed = withParents(imported);
  const entryPoints = withParents(project.entryPoints);
  const ignoredByGit = new Set<string>();
  // A rule such as !src/** says nothing about the secrets in src.
  const namedSecrets = exceptionsOf(lines)
    .filter((pattern) => !/\/\*+$/.test(pattern))
    .map((pattern) => compilePattern(pattern, true));

  async function askGit(directory: string, source = dir + directory): Promise<void> {
    for (const path of await ignoredPaths(source)) ignoredByGit.add(directory + path);
  }

  /** Git's scope at a path, from the one of its directory. */
  function scopeAt(path: string, stats: Stats, rules: IgnoreMatcher, above: GitScope): GitScope {
    if (above === "none" || rules.isIncluded) return "none";
    if (above === "each" && stats.isDirectory() && OUTPUT.test(path)) return "none";
    if (above === "each" && !ignoredByGit.has(text(path))) return "each";
    // A generated package, such as Prisma's client, also reads files that it does not import.
    if (needed.has(path) && stats.isDirectory() && statOf(`${root}${path}/package.json`))
      return "none";
    const isOutput =
      entryPoints.has(path) ||
      OUTPUT_IF_IGNORED.test(path) ||
      (stats.isFile() && ifReadable(() => isCompiled(root + path)));
    return above === "each" && isOutput ? "none" : "ignored";
  }

  /** Resolves to whether any entry is copied. */
  async function visitEntries(
    directory: string,
    rules: IgnoreMatcher,
    scope: GitScope,
  ): Promise<boolean> {
    const names = ifReadable(() => namesIn(root + directory)) ?? [];
    // A submodule, or another repository inside this one.
    if (directory && scope === "each" && names.includes(".git")) await askGit(text(directory));
    let isAnyCopied = false;
    for (const name of names)
      if (await visit(`${directory}/${name}`, rules.child(text(name)), scope)) isAnyCopied = true;
    return isAnyCopied;
  }

  /** Resolves to whether the path is copied. */
  async function visit(path: string, rules: IgnoreMatcher, above: GitScope): Promise<boolean> {
    const stats = ifReadable(() => lstatSync(bytesOf(root + path)));
    if (!stats || (stats.isDirectory() ? rules.ignoresAll : rules.isIgnored)) return false;
    // Published packages are copied whole, and the context leaves out a cluster's keys.
    if (path.endsWith("/node_modules")) return above !== "ignored";
    if (stats.isDirectory() && ifReadable(() => isDataDir(root + path))) return false;

    const secret = ifReadable(() => isSecret(root, path, stats));
    if (secret && namedSecrets.some((pattern) => pattern.test(text(path)))) return true;
    const scope = scopeAt(path, stats, rules, above);
    const isWithheld = secret || (scope === "ignored" && !needed.has(path));
    const namedBefore = found.ignored.length;
    const isEntered = stats.isDirectory() && (!isWithheld || rules.mayIncludeBelow);
    const hasCopiedEntry = isEntered && (await visitEntries(path, rules, scope));
    if (!isWithheld || hasCopiedEntry) {
      if (LOGIN.test(path) && !rules.isIncluded) found.logins.push(path);
      if (SCRIPT.test(path) && stats.isFile()) found.scripts.push(dir + text(path));
      return true;
    }
    // A directory stands for its entries.
    found.ignored.length = namedBefore;
    found.leftOut.add(path);
    if (!GIT_DIRECTORY.test(path)) found[secret ? "secrets" : "ignored"].push(path);
    return false;
  }

  await askGit("");
  await visitEntries("", IgnoreMatcher.of(lines), "each");
  // Other lines do not apply to dependencies.
  const exceptions = IgnoreMatcher.of(lines.filter((line) => /^\s*!/.test(line)));
  for (const [copy, source] of project.localPackages) {
    // The source may also be an archive.
    if (existsSync(`${source}/package.json`)) await askGit(copy, source);
    await visitEntries(toByteString(copy), exceptions.child(copy.slice(1)), "each");
  }
  return found;
}

/**
 * @param lines those of .dockerignore
 * @throws Error if Git fails
 */
export async function selectFiles(
  directory: string,
  lines: readonly string[],
  project: ProjectFiles = { entryPoints: [], localPackages: new Map() },
): Promise<Selection> {
  const dir = realpathSync(directory);
  const own = await select(dir, lines, project, []);
  if (own.ignored.length === 0 || own.scripts.length === 0) return own;
  const imported = await importedFiles(dir, own.scripts);
  return await select(
    dir,
    lines,
    project,
    imported.map((file) => file.slice(dir.length)),
  );
}
