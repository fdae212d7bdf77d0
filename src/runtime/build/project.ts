// Builds a directory that has a package.json with a start script, and no Dockerfile.

import { existsSync, globSync, realpathSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import semver from "semver";
import { readText } from "../../platform/files.ts";
import { bytesOf, resolveSymlinks, toByteString } from "../images/bytes.ts";
import { BuildContext } from "./context.ts";
import { ignoreLines, readBuildFile } from "./patterns.ts";
import { projectCopies, rootCopies } from "./project-copies.ts";
import { type Selection, selectFiles } from "./selection.ts";

interface PackageJson {
  version?: unknown;
  main?: unknown;
  scripts?: Record<string, unknown>;
  dependencies?: Record<string, unknown>;
  devDependencies?: Record<string, unknown>;
  workspaces?: string[] | { packages?: string[] };
  optionalDependencies?: Record<string, unknown>;
}

export interface Project {
  context: BuildContext;
  selection: Selection;
  /** The text of the Dockerfile that builds it. */
  dockerfile: string;
  /** Why its start script may fail in the image. */
  warnings: string[];
}

/** A directory with one of these is a root file system, whatever else it has. */
const ROOT_MARKERS = ["bin/sh", "bin/busybox", "bin/bun", "bin/node", "usr/bin", "usr/local/bin"];
/** Such a line is meant for a Dockerfile that installs the dependencies itself. */
const IGNORES_DEPENDENCIES = /^\s*(\*\*\/|\.?\/)?node_modules\/?\*{0,2}\s*$/;
/** Other lines, such as the one for every dist, are not meant for the files of dependencies. */
const APPLIES_TO_DEPENDENCIES = /^\s*!?(\*\*\/(node_modules|\.env|\.npmrc)|\.?\/?node_modules)/;
const SOURCE_FILE = /^[\w.][\w./-]*\.[cm]?[jt]sx?$/;

/** A string comes first, so that nothing in it is taken for a comment or a comma. */
const STRING_OR_COMMENT = /("(?:\\.|[^"\\])*")|\/\/[^\n]*|\/\*.*?\*\//gs;
const STRING_OR_LAST_COMMA = /("(?:\\.|[^"\\])*")|,(?=\s*[}\]])/gs;

/** The directory that a tool's command serves, which the tool's build makes. */
const servedDirectories: readonly [command: RegExp, directory: string][] = [
  [/\b(vite|astro) preview\b/, "dist"],
  [/\bnext start\b/, ".next"],
  [/\bnux[ti] (start|preview)\b/, ".output"],
];
/** What can move that directory, in a script or in the tool's configuration. */
const OTHER_DIRECTORY = /outDir|distDir|sveltekit|\broot\b|--config\b/;

/** Bun allows comments and trailing commas in package.json. */
const withoutExtensions = (text: string): string =>
  text.replace(STRING_OR_COMMENT, "$1 ").replace(STRING_OR_LAST_COMMA, "$1");

function readPackageJson(file: string): PackageJson | null {
  const text = readBuildFile(file);
  try {
    return JSON.parse(withoutExtensions(text));
  } catch (error) {
    throw new Error(`${file} is not valid JSON: ${(error as Error).message}`, { cause: error });
  }
}

/** Follows links as they resolve in the image. @param path a byte string */
function isInImage(context: BuildContext, path: string): boolean {
  try {
    return context.find(resolveSymlinks(path, (at) => context.find(at)?.linkname)) !== undefined;
  } catch {
    // A loop, such as shared → ../shared, in which ".." stays at the root.
    return false;
  }
}

/** @param from the directory of the package that imports it */
const isInstalled = (context: BuildContext, from: string, name: string): boolean =>
  isInImage(context, toByteString(join(from, "node_modules", name))) ||
  (from !== "/" && isInstalled(context, dirname(from), name));

function checkInstalled(context: BuildContext, from: string): void {
  const { dependencies, optionalDependencies } =
    readPackageJson(join(context.dir, from, "package.json")) ?? {};
  const name = Object.keys(dependencies ?? {}).find(
    (each) => optionalDependencies?.[each] === undefined && !isInstalled(context, from, each),
  );
  if (name === undefined) return;
  const path = join(from, "node_modules", name);
  throw new Error(
    existsSync(context.dir + path)
      ? `the image would lack the dependency ${name}: ${context.dir}${path} is ignored, or is a link that leaves the directory. In a workspace, build its root`
      : `the dependency ${name} is not installed: run 'bun install' in ${context.dir}. In a workspace, build its root`,
  );
}

/** The directories of the workspace's members. */
function membersOf(dir: string, { workspaces = [] }: PackageJson): string[] {
  const members = new Set<string>();
  for (const pattern of Array.isArray(workspaces) ? workspaces : (workspaces.packages ?? []))
    for (const file of globSync(join(pattern.replace(/^!/, ""), "package.json"), { cwd: dir })) {
      if (pattern.startsWith("!")) members.delete(file);
      else if (!file.includes("node_modules/")) members.add(file);
    }
  return Array.from(members, (file) => dirname(`/${file}`));
}

/** These are not errors, because a script can create a file before it uses it. */
function* startWarnings(context: BuildContext, manifest: PackageJson): Generator<string> {
  const words = new Set(String(manifest.scripts?.start).split(/\s+/));
  // The words are then about another directory.
  if (words.has("--cwd") || words.has("cd")) return;
  for (const word of words) {
    if (SOURCE_FILE.test(word) && !isInImage(context, join("/", word)))
      yield `the start script names ${word}, which the image lacks: build it first, and check .dockerignore`;
    else if (
      Object.hasOwn(manifest.devDependencies ?? {}, word) &&
      !isInstalled(context, "/", word)
    )
      yield `the start script uses ${word}, which is not installed: run 'bun install'`;
  }
}

/** Such a server starts without its directory, and then answers 404 or exits. */
function* outputWarnings(context: BuildContext, { scripts = {} }: PackageJson): Generator<string> {
  const command = [scripts.prestart, scripts.start]
    .join(" ")
    .replace(/\brun ([\w:-]+)/g, (all, name: string) => `${all} ${scripts[name] ?? ""}`);
  const served = servedDirectories.find(([pattern]) => pattern.test(command));
  if (!served || /\bbuild\b/.test(command) || isInImage(context, `/${served[1]}`)) return;
  const configs = globSync("{vite,astro,next,nuxt}.config.*", { cwd: context.dir });
  const settings = [command, ...configs.map((name) => readBuildFile(join(context.dir, name)))];
  if (settings.some((text) => OTHER_DIRECTORY.test(text))) return;
  yield `${served[0].exec(command)![0]} serves ${served[1]}, which the image lacks: build it first, and check .dockerignore`;
}

/** A dependency on a tag, a URL or a workspace has no range to compare with. */
function* versionWarnings({ dir }: BuildContext, { dependencies }: PackageJson): Generator<string> {
  for (const [name, range] of Object.entries(dependencies ?? {})) {
    const file = join(dir, "node_modules", name, "package.json");
    if (semver.validRange(String(range)) === null || !existsSync(file)) continue;
    const version = readPackageJson(file)?.version;
    if (typeof version !== "string") continue;
    if (!semver.satisfies(version, String(range), { includePrerelease: true }))
      yield `package.json asks for ${name} ${range}, but the image gets the installed ${version}: run 'bun install'`;
  }
}

function* linkWarnings(context: BuildContext, directory = ""): Generator<string> {
  for (const name of context.names(directory).filter((each) => each !== "node_modules")) {
    const path = `${directory}/${name}`;
    const file = context.find(path);
    if (file?.type === "directory") yield* linkWarnings(context, path);
    else if (file?.linkname && !isInImage(context, path))
      yield `the link ${bytesOf(path.slice(1))} leads to a file that the build does not copy`;
  }
}

const isRootFileSystem = (dir: string): boolean =>
  ROOT_MARKERS.some((path) => existsSync(join(dir, path)));

/** Whether a directory without a Dockerfile has a package's sources, and is no root file system. */
export const isPackage = (dir: string): boolean =>
  existsSync(join(dir, "package.json")) && !isRootFileSystem(dir);

/** The templates of Hono and Elysia have only a dev script, which watches the sources. */
function scriptFromDev({ scripts }: PackageJson): string {
  const dev = scripts?.dev;
  if (typeof dev !== "string") return "bun index.ts";
  return dev.startsWith("bun ") ? dev.replace(/ --(hot|watch)(?= |$)/g, "") : "bun run dev";
}

/**
 * For sources that `openProject` does not accept: why their image cannot run them, and the remedy.
 * Undefined for any other directory.
 */
export function whyNoCommand(context: BuildContext): string | undefined {
  const { dir } = context;
  if (isRootFileSystem(dir)) return undefined;
  const deno = ["deno.json", "deno.jsonc"].find((name) => existsSync(join(dir, name)));
  if (deno)
    return `kubun has no image for the tasks of ${deno}, so this one has no Deno and no command. Add a Dockerfile with FROM denoland/deno, or a package.json with a start script for Bun`;
  if (!isPackage(dir)) return undefined;
  const manifest = readPackageJson(join(dir, "package.json")) ?? {};
  const member = membersOf(dir, manifest)
    .sort()
    .find((path) => readPackageJson(join(dir, path, "package.json"))?.scripts?.start);
  const script = member ? `bun run --cwd ${member.slice(1)} start` : scriptFromDev(manifest);
  return `package.json has no start script, so the image has only these files, and no Bun. To run them, add one such as "start": ${JSON.stringify(script)}`;
}

/** The programs that the package.json or bunfig.toml in a directory of the project names. */
function entryPointsOf(dir: string, from: string): string[] {
  const { scripts, main } = readPackageJson(join(dir, from, "package.json")) ?? {};
  // Its preload comes before the first table.
  const preload = readText(join(dir, from, "bunfig.toml"))?.split(/^\[/m)[0];
  const files = `${scripts?.start} ${main} ${preload}`.match(/[\w./-]+\.[cm]?[jt]sx?\b/g) ?? [];
  return files.map((file) => join(from, file));
}

function localPackagesOf(dir: string, manifest: PackageJson): Map<string, string> {
  const found = new Map<string, string>();
  for (const [name, range] of Object.entries({
    ...manifest.dependencies,
    ...manifest.devDependencies,
  })) {
    const [, source] = /^(?:file:|link:|(?=\.{0,2}\/))(.*)/.exec(String(range)) ?? [];
    const installed = join(dir, "node_modules", name);
    const copy = source && existsSync(installed) ? realpathSync(installed) : "";
    if (copy.startsWith(`${dir}/node_modules/`))
      found.set(copy.slice(dir.length), resolve(dir, source!));
  }
  return found;
}

/**
 * Returns undefined if the package has no start script.
 * @throws Error if package.json is invalid, Git fails, or the image would lack a dependency
 */
export async function openProject(dir: string): Promise<Project | undefined> {
  const manifest = readPackageJson(join(dir, "package.json"));
  if (!manifest?.scripts?.start) return undefined;
  const ignored = ignoreLines(dir, undefined).filter((line) => !IGNORES_DEPENDENCIES.test(line));
  const lines = [
    ...ignored,
    "!node_modules/**",
    ...ignored.filter((line) => APPLIES_TO_DEPENDENCIES.test(line)),
  ];
  const packages = ["/", ...membersOf(dir, manifest)];
  const selection = await selectFiles(dir, ignored, {
    entryPoints: packages.flatMap((from) => entryPointsOf(dir, from)),
    localPackages: localPackagesOf(realpathSync(dir), manifest),
  });
  const context = new BuildContext(dir, undefined, lines, selection.leftOut);
  for (const from of packages)
    if (isInImage(context, toByteString(join(from, "package.json")))) checkInstalled(context, from);
  const copies = [...projectCopies(context), ...rootCopies(context)];
  const instructions = [
    "FROM kubun.dev/bun",
    "WORKDIR /app",
    ...copies,
    'CMD ["bun", "run", "start"]',
  ];
  const warnings = [
    ...startWarnings(context, manifest),
    ...outputWarnings(context, manifest),
    ...versionWarnings(context, manifest),
    ...linkWarnings(context),
  ];
  return { context, selection, dockerfile: instructions.join("\n"), warnings };
}
