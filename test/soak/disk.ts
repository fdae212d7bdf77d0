// The disk of one control plane, which can be full, hang and be slow.
import { cpSync, existsSync, mkdtempSync, rmSync, statfsSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must, run } from "../store/support/commands.ts";
import { LoopDisk } from "../store/support/loop-disk.ts";

export class SoakDisk implements Disposable {
  readonly owner = "control-plane-2";
  readonly #dir = mkdtempSync(join(tmpdir(), "kubun-soak-"));
  readonly #disk = new LoopDisk(this.#dir);

  /** Moves a stopped control plane's data to this disk. */
  takeOver(dataDir: string): void {
    const data = join(dataDir, "control-plane2");
    cpSync(data, this.#dir, { recursive: true, preserveTimestamps: true });
    rmSync(data, { recursive: true });
    symlinkSync(this.#dir, data);
  }

  get #ballast(): string {
    return join(this.#dir, "ballast");
  }

  fill(): void {
    const { bavail, bsize } = statfsSync(this.#dir);
    must("fallocate", "-l", `${bavail * bsize - 64 * 1024}`, this.#ballast);
  }

  empty(): void {
    rmSync(this.#ballast, { force: true });
  }

  /** Blocks writes until resume(). */
  hang(): void {
    must("fsfreeze", "--freeze", this.#dir);
  }

  resume(): void {
    must("fsfreeze", "--unfreeze", this.#dir);
  }

  /** Writes wait up to a fifth of a second each, until the returned function is called. */
  slow(): () => Promise<void> {
    let slow = true;
    const running = (async () => {
      while (slow) {
        this.hang();
        await Bun.sleep(200);
        this.resume();
        await Bun.sleep(5);
      }
    })();
    return () => {
      slow = false;
      return running;
    };
  }

  [Symbol.dispose](): void {
    // Processes cannot exit while the file system is frozen.
    if (existsSync(this.#dir)) run("fsfreeze", "--unfreeze", this.#dir);
    this.#disk[Symbol.dispose]();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
