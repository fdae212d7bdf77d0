// The temporary directories of `kubun run`. Each keeper process locks its directory, so an unlocked
// directory has been abandoned.
import { existsSync, lstatSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type FileLock, tryLockDirectory } from "../../platform/file-lock.ts";
import { run } from "../../platform/process.ts";
import { downCommand } from "../lifecycle/launch-options.ts";
import { Access, grantAccessToFd, sudoUser } from "../model/owner.ts";

const PREFIX = "kubun-run-";

export class ScratchDir {
  readonly path: string;
  readonly dataDir: string;
  readonly #lock: FileLock;

  private constructor(path: string, lock: FileLock) {
    this.path = path;
    this.dataDir = join(path, "cluster");
    this.#lock = lock;
  }

  static create(): ScratchDir {
    const path = mkdtempSync(join(tmpdir(), PREFIX));
    const lock = tryLockDirectory(path)!;
    grantAccessToFd(lock.fd, sudoUser(), Access.search);
    return new ScratchDir(path, lock);
  }

  /** Locks and returns this user's directories that no keeper holds. */
  static lockAbandoned(): ScratchDir[] {
    const paths = readdirSync(tmpdir())
      .filter((name) => name.startsWith(PREFIX))
      .map((name) => join(tmpdir(), name));
    return paths.flatMap((path) => {
      const stats = lstatSync(path, { throwIfNoEntry: false });
      // Skip directories without cluster.json: another keeper may have just created the directory
      // and not locked it yet.
      if (
        !stats?.isDirectory() ||
        stats.uid !== process.getuid?.() ||
        !existsSync(join(path, "cluster/cluster.json"))
      )
        return [];
      const lock = tryLockDirectory(path);
      return lock ? [new ScratchDir(path, lock)] : [];
    });
  }

  /** Stops the cluster. Throws the error message of `down`. */
  async down(...flags: string[]): Promise<void> {
    const { code, stderr } = await run(downCommand(this.dataDir, ...flags));
    if (code !== 0)
      throw new Error(
        `failed to delete the cluster in ${this.dataDir}: ${stderr.replace(/^kubun: /, "").trim()}`,
      );
  }

  /**
   * If the cluster cannot be stopped, the directory stays: something may still be mounted in it.
   */
  async remove(): Promise<void> {
    try {
      await this.down("--purge");
      rmSync(this.path, { recursive: true, force: true });
    } finally {
      this.#lock[Symbol.dispose]();
    }
  }
}
