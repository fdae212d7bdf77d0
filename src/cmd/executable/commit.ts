// Finds the commit that a copy of kubun was made from.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readText } from "../../platform/files.ts";
import { runSync } from "../../platform/process.ts";
import { sourceFile } from "../../platform/program.ts";
import { which } from "../../platform/runtime/which.ts";

declare global {
  /** Defined by compile.ts. */
  var kubunCommit: string | undefined;
}

/** The directories whose files are compiled into the executable. */
export const sourceDirectories: readonly string[] = ["src", "wasm"];

/**
 * Where a copy without .git has its commit. `git archive` fills in the first, and
 * scripts/library.ts writes the second for `npm pack`.
 */
const commitFiles: readonly string[] = ["release/commit", "dist/commit"];
const COMMIT = /^[0-9a-f]{40,64}(-dirty)?$/;

/**
 * Returns git's output, or "" if `root` is no clone. It never asks a repository above `root`, such
 * as that of a user's project.
 */
function git(root: string, ...args: string[]): string {
  if (!existsSync(join(root, ".git")) || !which("git")) return "";
  const { code, stdout } = runSync([
    "git",
    "-C",
    root,
    "--git-dir=.git",
    "--work-tree=.",
    "--no-optional-locks",
    ...args,
  ]);
  return code === 0 ? stdout.trim() : "";
}

/**
 * Whether tracked sources are modified. Ignores the manifests, which npm rewrites, and untracked
 * files, which no committed source imports.
 */
export const hasUncommittedChanges = (root: string): boolean =>
  git(root, "status", "--porcelain", "--untracked-files=no", "--", ...sourceDirectories) !== "";

/**
 * Returns a commit's full hash, with "-dirty" if sources are modified, or "unknown".
 * @param root the package's directory
 */
export function commitOf(root: string): string {
  const head = git(root, "rev-parse", "--verify", "HEAD");
  if (head) return hasUncommittedChanges(root) ? `${head}-dirty` : head;
  return (
    commitFiles
      .map((file) => readText(join(root, file))?.trim() ?? "")
      .find((text) => COMMIT.test(text)) ?? "unknown"
  );
}

/**
 * The commit of this program. An executable has the one at which it was compiled: a commit that
 * changes no source keeps dist/kubun.
 */
export const ownCommit = (): string => globalThis.kubunCommit ?? commitOf(sourceFile(".."));
