// What folders take up on the disk, as du(1) counts it.

import { type BigIntStats, lstatSync, readdirSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { setImmediate as turn } from "node:timers/promises";
import { isRemoteMountPoint } from "./remote-mounts.ts";

export interface DiskUsage {
  bytes: number;
  inodes: number;
}

/** Milliseconds that others in the process wait at most while a large folder is counted. */
const SLICE = 4;

/** Bytes of a directory's own blocks above which reading it takes more than a slice. */
const LARGE_DIRECTORY = 1 << 17;
const slash = Buffer.from("/");

/** What goes while it is looked at counts as nothing, and so does what is nested deeper than a path can say. */
function ignoreMissing(error: unknown): void {
  if (!["ENOENT", "ENOTDIR", "ENAMETOOLONG", "ELOOP"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
}

/** Names are bytes: a container's need not be UTF-8. */
async function namesOf(dir: Buffer, { size }: BigIntStats): Promise<Buffer[]> {
  const options = { encoding: "buffer" } as const;
  return (size > LARGE_DIRECTORY ? await readdir(dir, options) : readdirSync(dir, options)) as unknown as Buffer[];
}

/**
 * Blocks and inodes of a file, or of a folder with all that is in it on the same file system. Files with several names count once.
 * @param path without symbolic links, so that mounts that may not answer are recognized and left untouched
 */
export async function diskUsage(path: string): Promise<DiskUsage> {
  const total = { bytes: 0, inodes: 0 };
  const linked = new Set<bigint>();
  const todo: { prefix: Buffer; names: Buffer[] }[] = [{ prefix: Buffer.alloc(0), names: [Buffer.from(path)] }];
  let device: bigint | undefined;
  let since = performance.now();
  while (todo.length > 0) {
    if (performance.now() - since > SLICE) {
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
      const found = lstatSync(file, { bigint: true });
      device ??= found.dev;
      if (found.dev !== device || linked.has(found.ino)) continue;
      if (found.isDirectory()) todo.push({ prefix: Buffer.concat([file, slash]), names: await namesOf(file, found) });
      else if (found.nlink > 1n) linked.add(found.ino);
      total.bytes += Number(found.blocks) * 512;
      total.inodes++;
    } catch (error) {
      ignoreMissing(error);
    }
  }
  return total;
}

export const sumOfUsage = (parts: readonly DiskUsage[]): DiskUsage =>
  parts.reduce((sum, { bytes, inodes }) => ({ bytes: sum.bytes + bytes, inodes: sum.inodes + inodes }), { bytes: 0, inodes: 0 });
