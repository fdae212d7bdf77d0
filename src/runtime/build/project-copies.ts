// The COPY instructions of a project that has no Dockerfile. Each makes a layer.
import { posix } from "node:path";
import { filesOfBunImage } from "../images/bun.ts";
import { bytesOf } from "../images/bytes.ts";
import { elfDependencies } from "../images/elf.ts";
import type { BuildContext } from "./context.ts";

/** Where Bun, pnpm and Deno keep the packages that node_modules only links to. */
const STORES = [".bun", ".pnpm", ".deno"];

/**
 * The first letters of the packages that share a layer, so that a new package repeats only those.
 * They are fixed, because a boundary that moved would change two layers.
 */
const LETTERS = ["a-b", "c-d", "e", "f-l", "m-n", "o-q", "r", "s", "t", "u-z"];
const SCOPE_LETTERS = ["a-b", "c-h", "i-o", "p-r", "s", "t-z"];

/** The patterns that leave only one group of packages, for each group that has any. */
function groupsIn(names: readonly string[]): string[][] {
  const has = (prefix: string) => names.some((name) => new RegExp(`^${prefix}`).test(name));
  const plain = LETTERS.filter((letters) => has(`[${letters}]`));
  const scoped = SCOPE_LETTERS.filter((letters) => has(`@[${letters}]`));
  return [
    // A store's own node_modules has a link to every package.
    ...plain.map((letters) => [`[^${letters}]*`, "node_modules"]),
    ...scoped.map((letters) => ["[^@]*", `@[^${letters}]*`]),
  ];
}

const copy = (source: string, destination: string, excluded: readonly string[] = []): string =>
  ["COPY", ...excluded.map((pattern) => `--exclude=${pattern}`), source, destination].join(" ");

const isDirectory = (context: BuildContext, path: string): boolean =>
  context.find(`/${path}`)?.type === "directory";

/** Copies the project into the working directory, with what changes most often last. */
export function projectCopies(context: BuildContext): string[] {
  if (!isDirectory(context, "node_modules")) return [copy(".", ".")];
  const store = STORES.find((name) => isDirectory(context, `node_modules/${name}`));
  const packages = posix.join("node_modules", store ?? "");
  const copied = ["[a-z]*", "@[a-z]*", "!node_modules"].map((pattern) =>
    pattern.replace(/^!?/, (mark) => (store ? `${mark}${store}/` : mark)),
  );
  return [
    ...groupsIn(context.names(`/${packages}`)).map((others) => copy(packages, packages, others)),
    // Links, the package manager's records, and the caches of tools such as Vitest.
    copy("node_modules", "node_modules", copied),
    copy(".", ".", ["node_modules"]),
  ];
}

/** Whether a file is a program that needs nothing but the context's files. */
function runsWithoutBase(context: BuildContext, source: string): boolean {
  try {
    const { interpreter } = elfDependencies(bytesOf(source).toString());
    return interpreter === undefined || context.find(interpreter) !== undefined;
  } catch {
    // It is a script, or is for another architecture.
    return false;
  }
}

function hasOwnProgram(context: BuildContext, directory = ""): boolean {
  return context.names(directory).some((name) => {
    const path = `${directory}/${name}`;
    const file = name === "node_modules" ? undefined : context.find(path);
    if (file?.type === "directory") return hasOwnProgram(context, path);
    const isExecutable = file?.type === "file" && (file.mode & 0o111) !== 0;
    return isExecutable && runsWithoutBase(context, file.source!);
  });
}

/** In kubun.dev/bun, these are links to directories of /usr. */
const LINKED = ["bin", "lib", "lib64", "sbin"];
/** Its other directories, which only a directory can be copied over. */
const MERGED = ["etc", "home", "root", "usr", "var"];
const KEPT = ["app", "dev", "proc", "sys", "tmp", "node_modules"];

/** The project's paths that would replace a file of the base image, or a directory that has one. */
function replacingPaths(context: BuildContext): string[] {
  const basePaths = filesOfBunImage().flatMap((path) => {
    const [, top, name = ""] = path.split("/");
    return top === "usr" && LINKED.includes(name) ? [path, path.slice("/usr".length)] : path;
  });
  const replacing = basePaths.flatMap((file) => {
    const names = file.slice(1).split("/");
    const paths = names.map((_, i) => names.slice(0, i + 1).join("/"));
    const path = paths.find((each) => !isDirectory(context, each)) ?? paths.at(-1)!;
    return context.find(`/${path}`) ? path : [];
  });
  return [...new Set(replacing)].sort();
}

/**
 * A directory with a program of its own also works as a root file system, and pods may run that by
 * a path such as /server. So its files are in / too, unless the base image has them.
 */
export function rootCopies(context: BuildContext): string[] {
  if (!hasOwnProgram(context)) return [];
  const conflicts = MERGED.filter((name) => !isDirectory(context, name));
  const replacing = replacingPaths(context);
  const replacingIn = (name: string): string[] =>
    replacing.flatMap((path) => (path.startsWith(`${name}/`) ? path.slice(name.length + 1) : []));
  return [
    copy(".", "/", [...new Set([...KEPT, ...LINKED, ...conflicts, ...replacing])]),
    ...LINKED.filter((name) => isDirectory(context, name)).map((name) =>
      copy(name, `/${name}`, replacingIn(name)),
    ),
  ];
}
