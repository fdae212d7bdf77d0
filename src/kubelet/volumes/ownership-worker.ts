// Applies fsGroup to a volume's files. This runs in a worker thread, because a volume may have
// millions of files on a slow file server.
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  fstatSync,
  lchownSync,
  openSync,
  readdirSync,
  type Stats,
  statSync,
} from "node:fs";
import { O_PATH } from "../../platform/files.ts";

export interface Ownership {
  group: number;
  readOnly: boolean;
  /** "OnRootMismatch" skips a volume whose root already has the right group and mode. */
  policy?: string;
}

declare const self: Worker;

const SET_GID = 0o2000;

const requiredMode = (stats: Stats, readOnly: boolean): number =>
  (readOnly ? 0o440 : 0o660) | (stats.isDirectory() ? 0o110 | SET_GID : 0);

const rootMatches = (stats: Stats, { group, readOnly }: Ownership): boolean =>
  stats.isDirectory() &&
  stats.gid === group &&
  (stats.mode & requiredMode(stats, readOnly)) === requiredMode(stats, readOnly);

function changeOwnership(path: string | Buffer, flags: number, ownership: Ownership): void {
  let fd: number;
  try {
    fd = openSync(path, O_PATH | flags);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
    throw error;
  }
  try {
    const stats = fstatSync(fd);
    if (stats.isSymbolicLink()) return lchownSync(path, stats.uid, ownership.group);
    const opened = `/proc/self/fd/${fd}`;
    if (stats.isDirectory())
      for (const name of readdirSync(opened, { encoding: "buffer" }) as unknown as Buffer[])
        changeOwnership(
          Buffer.concat([Buffer.from(`${opened}/`), name]),
          constants.O_NOFOLLOW,
          ownership,
        );
    // Use the descriptor, which a rename cannot redirect. chown(2) comes first because it clears
    // set-ID bits.
    chownSync(opened, stats.uid, ownership.group);
    chmodSync(opened, (stats.mode & 0o7777) | requiredMode(stats, ownership.readOnly));
  } finally {
    closeSync(fd);
  }
}

/** Replies with null on success, or with the error message. */
self.onmessage = ({ data: { path, ...ownership } }: MessageEvent<Ownership & { path: string }>) => {
  try {
    if (ownership.policy !== "OnRootMismatch" || !rootMatches(statSync(path), ownership))
      changeOwnership(path, 0, ownership);
    postMessage(null);
  } catch (error) {
    postMessage((error as Error).message);
  }
};
