// bin/kubun runs this if dist/kubun is missing or older than a source. Exit code 0 means that
// dist/kubun is now current, and any other that bin/kubun should run the sources.
import { statSync } from "node:fs";
import { sourceFile } from "../../platform/program.ts";
import { ExecutableCache } from "./cache.ts";

const root = sourceFile("..");

try {
  const { uid, gid } = statSync(root);
  // Root's files in a user's directory would break that user's later builds, and git refuses
  // another user's clone.
  if (process.getuid!() === 0 && uid !== 0) {
    process.setgroups!([]);
    process.setgid!(gid);
    process.setuid!(uid);
  }
  process.exitCode = (await new ExecutableCache(root).refresh()) ? 0 : 1;
} catch (error) {
  process.stderr.write(
    `kubun: running from the sources, which is slower: ${(error as Error).message}\n`,
  );
  process.exitCode = 1;
}
