// Names and lists the WAL's segment files.
import { closeSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { fsyncSync } from "../../platform/durable.ts";
import { dropPageCache } from "./files.ts";

export interface Segment {
  readonly path: string;
  readonly number: number;
  /** The first index that the segment may contain. */
  readonly firstIndex: number;
}

const hex = (n: number) => n.toString(16).padStart(16, "0");

export function segmentAt(dir: string, number: number, firstIndex: number): Segment {
  return { path: join(dir, `${hex(number)}-${hex(firstIndex)}.wal`), number, firstIndex };
}

/** Returns a directory's segments in the order in which they were written. */
export function listSegments(dir: string): { number: number; path: string }[] {
  return readdirSync(dir)
    .flatMap((name) => {
      const match = /^([0-9a-f]{16})-[0-9a-f]{16}\.wal$/.exec(name);
      return match ? [{ number: Number.parseInt(match[1]!, 16), path: join(dir, name) }] : [];
    })
    .sort((a, b) => a.number - b.number);
}

/**
 * Ensures that reads only see durable data. A killed process may have left unsynced writes, and
 * after a failed fdatasync the kernel may cache pages that it never wrote.
 */
export function syncAndDropCache(path: string): void {
  const fd = openSync(path, "r+");
  try {
    fsyncSync(fd);
    dropPageCache(fd);
  } finally {
    closeSync(fd);
  }
}
