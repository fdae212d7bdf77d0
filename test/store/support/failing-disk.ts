// A disk whose writes can be made to fail with EIO, by making its backing file immutable. Reads
// still work.
import { closeSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Need, unmet } from "../../../src/testing/needs.ts";
import { must, run } from "./commands.ts";
import { LoopDisk } from "./loop-disk.ts";

const programs: readonly Need[] = ["root", "losetup", "mkfs.ext4", "chattr"];

function canFailWrites(): boolean {
  const dir = mkdtempSync(join(tmpdir(), "kubun-disk-"));
  const file = join(dir, "file");
  const fd = openSync(file, "w");
  try {
    if (run("chattr", "+i", file).code !== 0) return false;
    writeSync(fd, "x");
    return false;
  } catch {
    return run("losetup", "-f").code === 0;
  } finally {
    closeSync(fd);
    run("chattr", "-i", file);
    rmSync(dir, { recursive: true, force: true });
  }
}

/** What a disk that fails needs. */
export const failingDisks: readonly Need[] = unmet(...programs)
  ? programs
  : [[`loop devices, and immutable files in ${tmpdir()}`, canFailWrites()]];

export class FailingDisk extends LoopDisk {
  /** Every write fails from now on. */
  fail(): void {
    must("chattr", "+i", this.file);
  }

  /** Writes succeed again. Failed writes remain only in the page cache, marked clean. */
  heal(): void {
    must("chattr", "-i", this.file);
  }

  /** Simulates a power cut: unsynced data is lost. */
  cut(): void {
    this.fail();
    must("cp", "--sparse=always", this.file, `${this.file}.cut`);
  }

  /** Restores power. The disk must not be in use. */
  restore(): void {
    this.heal();
    this.replaceImage(`${this.file}.cut`);
  }

  override [Symbol.dispose](): void {
    run("chattr", "-i", this.file);
    super[Symbol.dispose]();
  }
}
