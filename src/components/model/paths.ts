// The files that a component's arguments name. `up` keeps a copy of each in the data directory, so
// that a backup, or a control plane on another machine, can start without the original.

import { hash } from "node:crypto";
import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { basename, extname, join, resolve } from "node:path";
import { machineRoot } from "../../platform/machine-root.ts";
import { resolveSymlinks } from "../../runtime/images/bytes.ts";
import { type ComponentFlags, flagTableOf, splitArgument } from "./arguments.ts";

export const SPEC_FILES_DIR = "spec-files";

/**
 * "input" is read by the control plane, "output" written by it, and "node" is on each node's own
 * machine.
 */
export type PathUse = "input" | "output" | "node";

/** The fields by which configuration files and kubeconfigs name other files. */
export const FILE_FIELD =
  /\b(?:path|kubeConfigFile|certificate-authority|client-certificate|client-key|kubeconfig|(?:token|ca|cert|key)File)["']?\s*:\s*["']?([^\s"',}]+)/g;

function useOf({ name }: ComponentFlags, flag: string): PathUse {
  if (flag === "audit-log-path") return "output";
  return (name === "kubelet" || name === "proxy") && !flag.startsWith("config") ? "node" : "input";
}

/**
 * Applies `replace` to every file or directory path in the arguments, and returns the new
 * arguments.
 */
export function mapPaths(
  c: ComponentFlags,
  args: readonly string[],
  replace: (path: string, use: PathUse) => string,
): string[] {
  const table = flagTableOf(c);
  return args.map((argument) => {
    const [name, value] = splitArgument(argument);
    const placeholder = table[name]?.placeholder ?? "";
    if (!value || value === "-" || !/^(FILES?|DIR|PATH|KUBECONFIG)$/.test(placeholder))
      return argument;
    const paths = placeholder === "FILES" ? value.split(",") : [value];
    return `${name}=${paths.map((path) => replace(path, useOf(c, name))).join()}`;
  });
}

export const copyNameOf = (path: string): string =>
  `${hash("sha256", path).slice(0, 8)}-${basename(path)}`;

/** The paths in flags are the machine's, also for a control plane that runs in an isolated node. */
export function onMachine(path: string): string {
  const root = machineRoot();
  // The kernel would look for the target of an absolute link in the node.
  const linkAt = (at: string) =>
    lstatSync(root + at, { throwIfNoEntry: false })?.isSymbolicLink()
      ? readlinkSync(root + at)
      : undefined;
  return root ? root + resolveSymlinks(path, linkAt) : path;
}

export const originalOf = (path: string, dataDir: string): string =>
  onMachine(resolve(dataDir, path));

export const copyOf = (path: string, dataDir: string): string =>
  join(dataDir, SPEC_FILES_DIR, copyNameOf(path));

/** The digest of a file's or a directory's content. Undefined for anything else. */
export function digestOf(path: string): string | undefined {
  const entry = existsSync(path) ? statSync(path) : undefined;
  if (entry?.isFile()) return hash("sha256", readFileSync(path));
  if (!entry?.isDirectory()) return undefined;
  const lines = readdirSync(path)
    .sort()
    .flatMap((name) => digestOf(join(path, name))?.concat(name) ?? []);
  return hash("sha256", lines.join("/"));
}

/** An edit of an input file, in place of which the cluster uses its copy. */
export interface IgnoredEdit {
  digest: string;
  /** Whether it has not been tried yet, so that the user's next start applies it. */
  isDeferred: boolean;
  /** Set if it was rejected after the start, so that the components still watch the original. */
  isAfterStart?: boolean;
}

/** By the name of the copy. */
export type IgnoredEdits = Readonly<Record<string, IgnoredEdit>>;

/** Where stored paths are resolved. A cluster's `DataDir` is one. */
export interface SpecDir {
  readonly path: string;
  /** Those in the cluster's record, or those of a start that is being checked. */
  readonly ignoredEdits?: IgnoredEdits | undefined;
}

/** The file may have been edited again since. */
export const ignoredEditOf = (path: string, dir: SpecDir): IgnoredEdit | undefined =>
  dir.ignoredEdits?.[copyNameOf(path)];

/** Whether an input file still has the edit that was rejected or deferred. */
export function isRejected(path: string, dir: SpecDir): boolean {
  const digest = ignoredEditOf(path, dir)?.digest;
  return digest !== undefined && digest === digestOf(originalOf(path, dir.path));
}

/**
 * Resolves a stored path against the data directory. If an input file is missing on this machine,
 * or has a rejected edit, returns its copy in spec-files/.
 */
export function locatePath(path: string, use: PathUse, dir: SpecDir): string {
  const original = originalOf(path, dir.path);
  const copy = copyOf(path, dir.path);
  if (use !== "input" || !existsSync(copy)) return original;
  return existsSync(original) && !isRejected(path, dir) ? original : copy;
}

/** Applies `locatePath` to the paths in arguments. */
export const locatePaths = (c: ComponentFlags, args: readonly string[], dir: SpecDir): string[] =>
  mapPaths(c, args, (path, use) => locatePath(path, use, dir));

/** Inserts the suffix before the file's extension. */
export const withSuffix = (path: string, suffix: string): string =>
  path.slice(0, path.length - extname(path).length) + suffix + extname(path);
