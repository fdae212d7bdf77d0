// The files that a component's arguments name. `up` keeps a copy of each in the data directory, so
// that a backup, or a control plane on another machine, can start without the original.

import { hash } from "node:crypto";
import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { basename, extname, join, resolve } from "node:path";
import { readText } from "../../platform/files.ts";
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

/** Returns the path of a file's copy, relative to the data directory. */
const specFileCopyPath = (path: string): string =>
  join(SPEC_FILES_DIR, `${hash("sha256", path).slice(0, 8)}-${basename(path)}`);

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
  join(dataDir, specFileCopyPath(path));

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

/** The file beside a copy that has the digest of an edit which the cluster has not accepted. */
export const rejectionFileOf = (path: string, dataDir: string): string =>
  `${copyOf(path, dataDir)}.rejected`;

/**
 * The rejection files that this process disregards while it checks a request. It must not delete
 * them yet, because a component that restarts meanwhile would read an unchecked file.
 */
export const reconsidered: Set<string> = new Set();

/** Whether an input file still has the edit that was rejected. */
export function isRejected(path: string, dataDir: string): boolean {
  if (reconsidered.has(rejectionFileOf(path, dataDir))) return false;
  const digest = readText(rejectionFileOf(path, dataDir))?.split(" ")[0];
  return digest !== undefined && digest === digestOf(originalOf(path, dataDir));
}

/**
 * Resolves a stored path against the data directory. If an input file is missing on this machine,
 * or has a rejected edit, returns its copy in spec-files/.
 */
export function locatePath(path: string, use: PathUse, dataDir: string): string {
  const original = originalOf(path, dataDir);
  const copy = copyOf(path, dataDir);
  if (use !== "input" || !existsSync(copy)) return original;
  return existsSync(original) && !isRejected(path, dataDir) ? original : copy;
}

/** Applies `locatePath` to the paths in arguments. */
export const locatePaths = (
  c: ComponentFlags,
  args: readonly string[],
  dataDir: string,
): string[] => mapPaths(c, args, (path, use) => locatePath(path, use, dataDir));

/** Inserts the suffix before the file's extension. */
export const withSuffix = (path: string, suffix: string): string =>
  path.slice(0, path.length - extname(path).length) + suffix + extname(path);
