// Disk usage of directories, as du(1) counts it.

import { type BigIntStats, lstatSync, readdirSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { setImmediate as turn } from "node:timers/promises";
import { isRemoteMountPoint } from "./remote-mounts.ts";

export interface DiskUsage {
  bytes: number;
  inodes: number;
}

/** Milliseconds after which the count yields to the event loop. */
const TIME_SLICE = 4;

/** A directory above this size in bytes is read asynchronously. */
const LARGE_DIRECTORY = 1 << 17;
const slash = Buffer.from("/");

/** Files that are deleted during the count, or nested beyond PATH_MAX, are skipped. */
function ignoreMissing(error: unknown): void {
  if (
    !["ENOENT", "ENOTDIR", "ENAMETOOLONG", "ELOOP"].includes(
      (error as NodeJS.ErrnoException).code ?? "",
    )
  )
    throw error;
}

/** Lists a directory. The names are bytes, because a container's file names need not be UTF-8. */
async function namesOf(dir: Buffer, { size }: BigIntStats): Promise<Buffer[]> {
  const options = { encoding: "buffer" } as const;
  return (size > LARGE_DIRECTORY
    ? await readdir(dir, options)
    : readdirSync(dir, options)) as unknown as Buffer[];
}

/**
 * The blocks and inodes of a file or directory tree, within one file system. Hard links count once.
 * @param path without symbolic links, so that remote mounts, which may hang, are recognized and
 *   skipped
 */
export async function diskUsage(path: string): Promise<DiskUsage> {
  const total = { bytes: 0, inodes: 0 };
  const seenInodes = new Set<bigint>();
  const todo: { prefix: Buffer; names: Buffer[] }[] = [
    { prefix: Buffer.alloc(0), names: [Buffer.from(path)] },
  ];
  let device: bigint | undefined;
  let since = performance.now();
  while (todo.length > 0) {
    if (performance.now() - since > TIME_SLICE) {
      await turn();
      since = performance.now();
    }
    const { prefix, names } = todo.at(-1)!;
    const name = names.pop();
    if (name === undefined) {
      todo.pop();
      continue;
    }
    const file = Buffer.concat([prefix, name]);
    if (isRemoteMountPoint(file)) continue;
    try {
      const stats = lstatSync(file, { bigint: true });
      device ??= stats.dev;
      if (stats.dev !== device || seenInodes.has(stats.ino)) continue;
      if (stats.isDirectory())
        todo.push({ prefix: Buffer.concat([file, slash]), names: await namesOf(file, stats) });
      else if (stats.nlink > 1n) seenInodes.add(stats.ino);
      total.bytes += Number(stats.blocks) * 512;
      total.inodes++;
    } catch (error) {
      ignoreMissing(error);
    }
  }
  return total;
}

export const sumOfUsage = (parts: readonly DiskUsage[]): DiskUsage =>
  parts.reduce(
    (sum, { bytes, inodes }) => ({ bytes: sum.bytes + bytes, inodes: sum.inodes + inodes }),
    { bytes: 0, inodes: 0 },
  );
