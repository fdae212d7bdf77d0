// The executable of an earlier commit, as a benchmark's peer.
import { constants, copyFileSync, existsSync, mkdirSync, renameSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { UsageError } from "../src/api/options/usage-error.ts";
import { checkOutRelease, releaseInHistory } from "../test/e2e/support/release.ts";
import { ok, root } from "./cluster.ts";

/** Returns the path of a commit's executable, which is deleted with `cleanup`. */
async function compileCommit(commit: string, cleanup: AsyncDisposableStack): Promise<string> {
  const [need, isMet] = await releaseInHistory(commit);
  if (!isMet) throw new UsageError(`--baseline needs ${need}`);
  const { dir, program } = cleanup.use(await checkOutRelease(commit));
  await ok([program[0]!, join(dir, "scripts/build.ts")]);
  return join(dir, "dist/kubun");
}

/** Returns the path of a commit's executable, which is compiled once. An absolute path stays. */
export async function baselineExecutable(commit: string): Promise<string> {
  if (isAbsolute(commit)) return commit;
  const file = join(
    root,
    ".cache/bench-baseline",
    (await ok(["git", "-C", root, "rev-parse", commit])).trim(),
    "kubun",
  );
  if (existsSync(file)) return file;
  await using cleanup = new AsyncDisposableStack();
  mkdirSync(dirname(file), { recursive: true });
  copyFileSync(await compileCommit(commit, cleanup), `${file}.partial`, constants.COPYFILE_FICLONE);
  renameSync(`${file}.partial`, file);
  return file;
}
