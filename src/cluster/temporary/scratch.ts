// The temporary directories of `kubun run`. A keeper locks its own, so one without a lock was left by a keeper that was killed.
import { closeSync, existsSync, lstatSync, mkdtempSync, openSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { tryLock } from "../../platform/ffi.ts";
import { run } from "../../platform/process.ts";
import { selfCommand } from "../../platform/program.ts";
import { Access, shareOpenFile, sudoUser } from "../model/owner.ts";

const PREFIX = "kubun-run-";

export class Scratch {
  readonly path: string;
  readonly dataDir: string;
  readonly #fd: number;

  private constructor(path: string) {
    this.path = path;
    this.dataDir = join(path, "cluster");
    this.#fd = openSync(path, "r");
  }

  static create(): Scratch {
    const scratch = new Scratch(mkdtempSync(join(tmpdir(), PREFIX)));
    tryLock(scratch.#fd);
    shareOpenFile(scratch.#fd, sudoUser(), Access.search);
    return scratch;
  }

  /** Those of this user that no keeper holds, now locked by this process. */
  static abandoned(): Scratch[] {
    const paths = readdirSync(tmpdir())
      .filter((name) => name.startsWith(PREFIX))
      .map((name) => join(tmpdir(), name));
    return paths.flatMap((path) => {
      const stats = lstatSync(path, { throwIfNoEntry: false });
      // A new one is not locked yet, but has no cluster either.
      if (!stats?.isDirectory() || stats.uid !== process.getuid?.() || !existsSync(join(path, "cluster/cluster.json"))) return [];
      const scratch = new Scratch(path);
      if (tryLock(scratch.#fd)) return [scratch];
      closeSync(scratch.#fd);
      return [];
    });
  }

  /** Stops the cluster. Throws with what `down` said. */
  async down(...flags: string[]): Promise<void> {
    const { code, stderr } = await run(selfCommand("down", "--grace-period=0", `--data-dir=${this.dataDir}`, ...flags));
    if (code !== 0) throw new Error(`failed to delete the cluster in ${this.dataDir}: ${stderr.replace(/^kubun: /, "").trim()}`);
  }

  /** If the cluster cannot be stopped, the directory stays: something may still be mounted in it. */
  async remove(): Promise<void> {
    try {
      await this.down("--purge");
      rmSync(this.path, { recursive: true, force: true });
    } finally {
      closeSync(this.#fd);
    }
  }
}
