// Finds the processes that hold a flock(2).
import { readdirSync, readlinkSync, statSync } from "node:fs";
import { readText } from "./files.ts";
import { identifyProcess, type ProcessId } from "./process.ts";
import { ifReadable } from "./process-table.ts";

export interface LockHolder extends ProcessId {
  isShared: boolean;
}

/** A granted lock in proc_locks(5), with its mode, PID and inode. */
const GRANTED = /^\d+: FLOCK +\w+ +(READ|WRITE) +(\d+) +\w+:\w+:(\d+) /gm;

/** Undefined for another user's process. */
const hasOpen = (pid: number, path: string): boolean | undefined =>
  ifReadable(() =>
    readdirSync(`/proc/${pid}/fd`).some(
      (fd) => ifReadable(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) === path,
    ),
  );

/**
 * Leaves out the processes of other PID namespaces, and finds none without /proc/locks.
 * @param path has no symbolic links
 */
export function lockHoldersOf(path: string): LockHolder[] {
  const inode = statSync(path, { bigint: true, throwIfNoEntry: false })?.ino;
  const locks = ifReadable(() => readText("/proc/locks")) ?? "";
  return [...locks.matchAll(GRANTED)].flatMap(([, mode, pid, locked]) => {
    const holder = locked === String(inode) ? identifyProcess(Number(pid)) : undefined;
    // On Btrfs and overlayfs, the device in that file is not the one that stat(2) gives.
    if (!holder || hasOpen(holder.pid, path) === false) return [];
    return [{ ...holder, isShared: mode === "READ" }];
  });
}
