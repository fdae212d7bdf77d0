// Where tests and benchmarks keep the programs that they download. All clones share the directory,
// so the name of an entry has its version, and an entry never changes.
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

/** Root's is outside its home directory, because tests run peers as other users too. */
function defaultDirectory(): string {
  if (process.getuid?.() === 0) return "/var/cache/kubun-tests";
  return join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "kubun-tests");
}

export const peerCache: string = process.env.KUBUN_PEER_CACHE || defaultDirectory();

/**
 * Whether this process may use a peer. The test runner allows only those that the test file
 * declares, so that a missing declaration shows even when the cache has the peer.
 */
export function isDeclared(peer: string): boolean {
  return process.env.KUBUN_PEERS?.split(" ").includes(peer) ?? true;
}

/** Runs a step of a download, and throws with its output if it fails. */
export function must(command: readonly string[], cwd: string): void {
  const { exitCode, stdout, stderr } = Bun.spawnSync([...command], { cwd });
  if (exitCode !== 0)
    throw new Error(`${command.join(" ")}: exit code ${exitCode}\n${stdout}${stderr}`);
}

/**
 * Returns the path of an entry, and creates it first if the cache lacks it. Processes that do so at
 * the same time each work in a directory of their own, and the first rename wins.
 *
 * @param peer the name by which test files declare it
 * @param create writes a file or directory named `out` in the directory that it is given
 */
export function cached(peer: string, entry: string, create: (scratch: string) => void): string {
  if (!isDeclared(peer)) throw new Error(`The test file needs a line "// @peers ${peer}"`);
  const path = join(peerCache, entry);
  if (existsSync(path)) return path;
  mkdirSync(peerCache, { recursive: true });
  const scratch = mkdtempSync(join(peerCache, "partial-"));
  try {
    create(scratch);
    renameSync(join(scratch, "out"), path);
  } catch (error) {
    if (!existsSync(path)) throw error;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  return path;
}
