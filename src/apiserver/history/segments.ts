// The history's directory: numbered segment files, of which the oldest are deleted to stay within a size.
// Only erasing waits for the disk. What a crash loses is still in etcd, and the recorder reads it again.
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { writeDurable } from "../../platform/files.ts";
import { type Block, type ChangeHead, decodeSegment, segmentHeader, splitSegment, withoutChanges } from "./format.ts";

const MAX_SEGMENT_BYTES = 2 * 2 ** 20;
/** The minimum number of segments, so that deleting one drops only a small part of the history. */
const MIN_SEGMENTS = 16;
const DIGITS = 12;

/** The oldest first. */
const namesIn = (dir: string): string[] =>
  (existsSync(dir) ? readdirSync(dir) : []).filter((name) => /^\d{12}\.history$/.test(name)).sort();

/** Reads a segment file. Returns undefined if it was deleted after it was listed. */
const readSegment = (path: string): Promise<Buffer | undefined> =>
  readFile(path).catch((error: NodeJS.ErrnoException) => (error.code === "ENOENT" ? undefined : Promise.reject(error)));

/** Yields the blocks, newest first. Another process may be writing concurrently. */
export async function* readBlocks(dir: string): AsyncGenerator<Block> {
  for (const name of namesIn(dir).reverse()) {
    const file = await readSegment(join(dir, name));
    if (file) yield* decodeSegment(file).reverse();
  }
}

export async function newestBlock(dir: string): Promise<Block | undefined> {
  for await (const block of readBlocks(dir)) return block;
  return undefined;
}

export class SegmentWriter {
  readonly #dir: string;
  readonly #maxBytes: number;
  /** The oldest first. */
  #segments: { name: string; bytes: number }[] = [];
  #next = 1;
  /** The descriptor of the last segment. No segment of an earlier run is continued, since its end may be torn. */
  #fd: number | undefined;

  constructor(dir: string, maxBytes: number) {
    this.#dir = dir;
    this.#maxBytes = maxBytes;
  }

  /** A block that exceeds the whole size is dropped, which leaves a gap. */
  append(block: Buffer): void {
    const needed = segmentHeader.length + block.length;
    if (needed > this.#maxBytes) return;
    try {
      if (this.#fd === undefined) this.#list();
      else if (this.#segments.at(-1)!.bytes >= Math.min(MAX_SEGMENT_BYTES, this.#maxBytes / MIN_SEGMENTS)) this.close();
      this.#shrinkTo(this.#maxBytes - needed);
      this.#fd ??= this.#create();
      this.#segments.at(-1)!.bytes += block.length;
      writeFileSync(this.#fd, block);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Rewrites the present segments without some changes, and without damaged blocks, which may hold them. Appending goes on meanwhile. */
  async erase(isDropped: (change: ChangeHead) => boolean): Promise<void> {
    this.close();
    // Remove the files left by a kill during an earlier call.
    for (const name of readdirSync(this.#dir)) if (/\.history\..*\.tmp$/.test(name)) rmSync(join(this.#dir, name));
    for (const name of namesIn(this.#dir)) {
      const path = join(this.#dir, name);
      const file = await readSegment(path);
      if (!file) continue;
      const parts = [segmentHeader];
      for (const block of splitSegment(file)) parts.push(await nextTurn(withoutChanges(block, isDropped)));
      const rewritten = Buffer.concat(parts);
      if (!rewritten.equals(file) && existsSync(path)) writeDurable(path, rewritten, 0o600);
    }
    // The next append reads the new sizes.
    this.close();
  }

  clear(): void {
    this.#list();
    this.#shrinkTo(-1);
  }

  close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
  }

  /** Also deletes the segments that a full disk left without a block. */
  #list(): void {
    const all = namesIn(this.#dir).map((name) => ({ name, bytes: statSync(join(this.#dir, name)).size }));
    for (const { name, bytes } of all) if (bytes <= segmentHeader.length) rmSync(join(this.#dir, name));
    this.#segments = all.filter(({ bytes }) => bytes > segmentHeader.length);
    this.#next = Math.max(this.#next, Number.parseInt(all.at(-1)?.name ?? "0", 10) + 1);
  }

  #shrinkTo(bytes: number): void {
    let total = this.#segments.reduce((sum, segment) => sum + segment.bytes, 0);
    while (total > bytes && this.#segments.length > 0) {
      rmSync(join(this.#dir, this.#segments[0]!.name), { force: true });
      total -= this.#segments.shift()!.bytes;
    }
    if (this.#segments.length === 0) this.close();
  }

  #create(): number {
    mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    const name = `${String(this.#next++).padStart(DIGITS, "0")}.history`;
    writeFileSync(join(this.#dir, name), segmentHeader, { flag: "wx", mode: 0o600 });
    this.#segments.push({ name, bytes: segmentHeader.length });
    return openSync(join(this.#dir, name), "a");
  }
}
