// A small ext4 file system on a loop device.
import { closeSync, mkdtempSync, openSync, renameSync, rmSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must, run } from "./commands.ts";

const BYTES = 256 * 1024 * 1024;

export class LoopDisk implements Disposable {
  readonly #dir = mkdtempSync(join(tmpdir(), "kubun-disk-"));
  /** The backing file. */
  protected readonly file = join(this.#dir, "disk");
  readonly mountPoint: string;
  #device: string;

  constructor(mountPoint: string) {
    this.mountPoint = mountPoint;
    closeSync(openSync(this.file, "w"));
    truncateSync(this.file, BYTES);
    // Without a journal, whose own failure would make the file system read-only.
    must("mkfs.ext4", "-q", "-O", "^has_journal", "-m", "0", this.file);
    this.#device = this.#attach();
    this.#mount();
  }

  #attach(): string {
    return must("losetup", "--find", "--show", this.file).trim();
  }

  /** Replaces the disk's contents with an image. The disk must not be in use. */
  protected replaceImage(image: string): void {
    must("umount", this.mountPoint);
    must("losetup", "-d", this.#device);
    renameSync(image, this.file);
    this.#device = this.#attach();
    // Exit code 1 means that errors were repaired.
    const { code, out } = run("e2fsck", "-f", "-y", this.#device);
    if (code > 1) throw new Error(`e2fsck: exit code ${code}: ${out}`);
    this.#mount();
  }

  #mount(): void {
    must("mount", "-o", "errors=continue", this.#device, this.mountPoint);
  }

  flush(): void {
    must("sync", "--file-system", this.mountPoint);
  }

  /** Drops the page cache, as a reboot does. The disk must not be in use. */
  remount(): void {
    must("umount", this.mountPoint);
    this.#mount();
  }

  [Symbol.dispose](): void {
    run("umount", "-l", this.mountPoint);
    run("losetup", "-d", this.#device);
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
