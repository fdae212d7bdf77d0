// Decides whether a file's ctime will show its next change. Paths are as in images/bytes.ts.
import { closeSync, constants, openSync, type Stats, statfsSync } from "node:fs";
import { constants as os } from "node:os";
import { posix } from "node:path";
import { libc } from "../../platform/ffi.ts";
import { isLinux } from "../../platform/system.ts";
import { bytesOf } from "../images/bytes.ts";

/** A file can change twice within this many milliseconds, and keep its timestamps. */
const TIMESTAMP_GRANULARITY = 2000;
/**
 * ext4, XFS, btrfs and F2FS, by statfs(2). FAT and sshfs have no ctime of their own, NFS has another
 * machine's clock, and tmpfs ignores writes to mapped pages, also below an overlay.
 */
const reliableTypes = new Set([0xef53, 0x5846_5342, 0x9123_683e, 0xf2f5_2010]);
const F_SETSIG = 10;
const F_SETLEASE = 1024;
const F_RDLCK = 0;

/** Whether a path's file system sets the ctime at each change, by this machine's clock. */
export const hasReliableTimes = (path: string): boolean =>
  isLinux && reliableTypes.has(statfsSync(bytesOf(path)).type >>> 0);

/** Judges the files of one moment. */
export class Timestamps {
  readonly #settled = Date.now() - TIMESTAMP_GRANULARITY;
  readonly #isReliable = new Map<number, boolean>();

  /** Whether each later change gets another ctime, unless the file is open for writing already. */
  willShowChange(path: string, stats: Stats): boolean {
    const isReliable = this.#isReliable.getOrInsertComputed(stats.dev, () =>
      hasReliableTimes(stats.isSymbolicLink() ? posix.dirname(path) : path),
    );
    return isReliable && stats.ctimeMs < this.#settled;
  }
}

/**
 * Whether a process may have a regular file open for writing. Its writes to a mapped page that is
 * dirty change no timestamp. Only the file's owner and root can rule that out.
 */
export function mayHaveWriter(path: string): boolean {
  const fd = openSync(bytesOf(path), constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    // A writer that comes before the close would otherwise end this process with SIGIO.
    if (libc().fcntl(fd, F_SETSIG, os.signals.SIGURG) !== 0) return true;
    return libc().fcntl(fd, F_SETLEASE, F_RDLCK) !== 0;
  } finally {
    closeSync(fd);
  }
}
