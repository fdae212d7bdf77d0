// The history's directory: numbered segment files, of which the oldest are deleted to stay within a size.
// Nothing here waits for the disk. What a crash loses is still in etcd, and the recorder reads it again.
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { type Block, decodeSegment, segmentHeader } from "./format.ts";

const MAX_SEGMENT_BYTES = 2 * 2 ** 20;
/** So that deleting one frees only a small part of the history. */
const MIN_SEGMENTS = 16;
const DIGITS = 12;

/** The oldest first. */
const namesIn = (dir: string): string[] =>
  (existsSync(dir) ? readdirSync(dir) : []).filter((name) => /^\d{12}\.history$/.test(name)).sort();

/** The newest first. Another process may be writing meanwhile. */
export async function* readBlocks(dir: string): AsyncGenerator<Block> {
  for (const name of namesIn(dir).reverse()) {
    const file = await readFile(join(dir, name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
    });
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
  /** Of the last segment. No segment of an earlier run is continued, since its end may be torn. */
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
    this.#next = Number.parseInt(all.at(-1)?.name ?? "0", 10) + 1;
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
