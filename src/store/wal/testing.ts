// Opens and fills logs for the WAL's tests.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { copyBytes } from "../../platform/bytes.ts";
import { EntryType } from "../raft/entry.ts";
import type { Entry, Identity } from "./format.ts";
import { Wal, type WalOptions } from "./wal.ts";

export const KIB = 1024;
export const MIB = 1024 * KIB;

export const identity: Identity = { clusterId: 11n, memberId: 22n };

export const filled = (length: number, byte = 0xa5): Uint8Array =>
  new Uint8Array(length).fill(byte);

export const entry = (index: number, data: Uint8Array = filled(10), term = 1): Entry => ({
  index,
  term,
  type: EntryType.normal,
  data,
});

/** Opens or creates a log, and returns it with the entries that it holds. */
export function open(
  dir: string,
  options: Partial<WalOptions> = {},
): { wal: Wal; entries: Entry[] } {
  const entries: Entry[] = [];
  const truncate = (from: number): void => {
    while (entries.length > 0 && entries.at(-1)!.index >= from) entries.pop();
  };
  const wal = Wal.open(dir, {
    snapshotIndex: 0,
    create: () => identity,
    visit: {
      entry: (e) => {
        truncate(e.index);
        entries.push({ ...e, data: copyBytes(e.data) });
      },
      hardState() {},
      truncate,
    },
    ...options,
  });
  return { wal, entries };
}

/** The indexes of the entries that a restart finds. */
export function storedIndexes(dir: string, options?: Partial<WalOptions>): number[] {
  const { wal, entries } = open(dir, options);
  wal.close();
  return entries.map(({ index }) => index);
}

/** Writes a log with one frame for each batch of 1 KB entries, and closes it. */
export async function writeBatches(
  dir: string,
  batches: readonly number[],
  options?: Partial<WalOptions>,
): Promise<void> {
  const { wal } = open(dir, options);
  let index = 1;
  for (const n of batches)
    await wal.append(
      Array.from({ length: n }, () => entry(index, filled(1000, index++ % 255 || 1))),
    );
  wal.close();
}

/** The paths of a log's segments, oldest first. */
export const segmentPaths = (dir: string): string[] =>
  readdirSync(dir)
    .filter((name) => name.endsWith(".wal"))
    .sort()
    .map((name) => join(dir, name));
