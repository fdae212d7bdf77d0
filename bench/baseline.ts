// The executable of an earlier commit, as a benchmark's peer.
import { join } from "node:path";
import { UsageError } from "../src/api/options/usage-error.ts";
import { checkOutRelease, releaseInHistory } from "../test/e2e/support/release.ts";
import { ok } from "./cluster.ts";

/** Returns the path of a commit's executable, which is deleted with `cleanup`. */
export async function compileCommit(commit: string, cleanup: AsyncDisposableStack): Promise<string> {
  const [need, isMet] = await releaseInHistory(commit);
  if (!isMet) throw new UsageError(`--baseline needs ${need}`);
  const { dir, program } = cleanup.use(await checkOutRelease(commit));
  await ok([program[0]!, join(dir, "scripts/build.ts")]);
  return join(dir, "dist/kubun");
}
