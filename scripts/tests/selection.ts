// Which test files a change affects, and which belong to a shard. Bun decides both.
import { realpathSync } from "node:fs";
import { join } from "node:path";
import type { TestFile } from "./plan.ts";
import { timingsFile } from "./timings.ts";

function output(command: string[], cwd: string): string {
  const { success, stdout, stderr } = Bun.spawnSync(command, { cwd });
  if (!success) throw new Error(`${command.slice(0, 4).join(" ")} failed: ${stderr}`);
  return stdout.toString();
}

/** The files that `bun test` would run with these flags. */
function selectedByBun(root: string, files: readonly TestFile[], flags: string[]): TestFile[] {
  const preload = `--preload=${join(import.meta.dirname, "list-files.ts")}`;
  const paths = files.map(({ path }) => `./${path}`);
  // With a time limit, plain-bun-test.ts leaves the loading of the files to that preload.
  const command = [
    process.execPath,
    "test",
    "--timeout=1",
    ...flags,
    preload,
    "--pass-with-no-tests",
    ...paths,
  ];
  const listed = new Set(output(command, root).split("\n"));
  const realRoot = realpathSync(root);
  return files.filter(({ path }) => listed.has(join(realRoot, path)));
}

/** @param shard such as "1/3" */
export function filesOfShard(root: string, files: readonly TestFile[], shard: string): TestFile[] {
  return selectedByBun(root, files, [`--shard=${shard}`, `--timings=${timingsFile}`]);
}

/** The commit at which this branch left the remote's main branch, or HEAD without such a branch. */
export function branchPoint(root: string): string {
  const { success, stdout } = Bun.spawnSync(["git", "merge-base", "HEAD", "origin/main"], {
    cwd: root,
  });
  return success ? stdout.toString().trim() : "HEAD";
}

/** The paths that differ from a commit, with the files that Git does not track yet. */
export function changedPaths(root: string, since: string): string[] {
  const tracked = output(["git", "diff", "-z", "--name-only", since, "--"], root);
  const untracked = output(["git", "ls-files", "-z", "--others", "--exclude-standard"], root);
  return `${tracked}${untracked}`.split("\0").filter((path) => path !== "");
}

/** Whether a test reads a file: by its `@reads`, or from a `testdata` directory beside or above it. */
function reads({ path, cost, declared }: TestFile, changed: string): boolean {
  if (declared.reads.some((prefix) => changed.startsWith(prefix))) return true;
  const owner = /^(.*?\/)testdata\//.exec(changed)?.[1];
  return cost !== "long" && owner !== undefined && path.startsWith(owner);
}

/**
 * The test files that import or read a file which has changed since a commit. A long file imports
 * much that is not its subject, so only its `@reads` and a change to itself count.
 */
export function affectedFiles(root: string, files: readonly TestFile[], since: string): TestFile[] {
  const changed = changedPaths(root, since);
  const importing = new Set(selectedByBun(root, files, [`--changed=${since}`]));
  const hasNewCode = (file: TestFile): boolean =>
    file.cost === "long" ? changed.includes(file.path) : importing.has(file);
  return files.filter((file) => hasNewCode(file) || changed.some((path) => reads(file, path)));
}
