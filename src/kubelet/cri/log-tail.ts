// Finds where to start reading a container's log, so that the first lines are whole.
import { type FileHandle, readdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { openLog } from "./log-file.ts";
import { type LogLine, parseLogLines } from "./log-format.ts";
import { MAX_LINE } from "./log-lines.ts";

export interface LogStart {
  offset: number;
  /** The partial records before the offset whose lines end after it, oldest first. */
  unfinished: LogLine[];
  /** The size of the file when it was examined. */
  size: number;
}

export interface LogRange {
  /** The number of lines to read from the end of the log. Default: all. */
  tail?: number | undefined;
  /** Lines before this time are not needed. In milliseconds since the epoch. */
  since?: number | undefined;
}

/** Where a record starts, and its time. */
interface Mark {
  offset: number;
  time: number;
}

/** Milliseconds. A runtime stamps and writes each stream by itself, so their records can overtake. */
const MAX_DISORDER = 1000;
const BLOCK = 65_536;
const NEWLINE = 0x0a;

interface Block {
  offset: number;
  /** Starts with a record. */
  data: Buffer;
}

/** Yields the file up to `end` in blocks, the last first. */
async function* blocksBefore(file: FileHandle, end: number): AsyncGenerator<Block> {
  for (let length = BLOCK; end > 0;) {
    const start = Math.max(0, end - length);
    const { buffer, bytesRead } = await file.read(
      Buffer.allocUnsafe(end - start),
      0,
      end - start,
      start,
    );
    const data = buffer.subarray(0, bytesRead);
    const skipped = start === 0 ? 0 : data.subarray(0, -1).indexOf(NEWLINE) + 1;
    if (start > 0 && skipped === 0 && length < MAX_LINE) {
      length *= 2;
      continue;
    }
    end = start + skipped;
    // Most searches end in the first block, and the others are long.
    length = Math.min(2 * length, MAX_LINE);
    yield { offset: end, data: data.subarray(skipped) };
  }
}

/** Goes on into the newest rotated file, because a rotation can come in the middle of a line. */
async function* history(file: FileHandle, path: string, end: number): AsyncGenerator<Block> {
  yield* blocksBefore(file, end);
  const prefix = `${basename(path)}.`;
  const isRotated = (name: string): boolean =>
    name.startsWith(prefix) && /^\d{8}-\d{6}$/.test(name.slice(prefix.length));
  const name = (await readdir(dirname(path))).filter(isRotated).sort().at(-1);
  if (name === undefined) return;
  // It may just have been compressed.
  await using rotated = await openLog(join(dirname(path), name)).catch(() => undefined);
  if (rotated) yield* blocksBefore(rotated, (await rotated.stat()).size);
}

async function unfinishedAt(file: FileHandle, path: string, offset: number): Promise<LogLine[]> {
  const found: LogLine[] = [];
  /** The streams whose last complete line is further back, and the bytes found since. */
  const open = new Map([
    ["stdout", 0],
    ["stderr", 0],
  ]);
  for await (const { data } of history(file, path, offset)) {
    // Many containers use one stream, so the search for the other covers the whole file.
    if (!open.keys().some((stream) => data.includes(` ${stream} `))) continue;
    for (const record of [...parseLogLines(data)].reverse()) {
      const bytes = open.get(record.stream);
      if (bytes === undefined) continue;
      if (record.partial && bytes < MAX_LINE) {
        found.push({ ...record, content: Buffer.from(record.content) });
        open.set(record.stream, bytes + record.content.length);
      } else open.delete(record.stream);
    }
    if (open.size === 0) break;
  }
  return found.reverse();
}

/** The offset after which `lines` lines end. */
async function offsetOfLines(file: FileHandle, size: number, lines: number): Promise<number> {
  let left = lines;
  for await (const { offset, data } of blocksBefore(file, size))
    for (let end = data.lastIndexOf(NEWLINE) + 1; end > 0;) {
      const start = data.subarray(0, end - 1).lastIndexOf(NEWLINE) + 1;
      const [record] = parseLogLines(data.subarray(start, end));
      if (record && !record.partial && left-- === 0) return offset + end;
      end = start;
    }
  return 0;
}

/** The first record that starts after `offset` and within a block of it, with its time. */
async function recordAfter(file: FileHandle, offset: number): Promise<Mark | undefined> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(BLOCK), 0, BLOCK, offset);
  const data = buffer.subarray(0, bytesRead);
  const start = data.indexOf(NEWLINE) + 1;
  const [record] = parseLogLines(data.subarray(start));
  const time = Date.parse(record?.time ?? "");
  return Number.isNaN(time) ? undefined : { offset: offset + start, time };
}

/**
 * Bisects the file for an offset before which all records are older than `since`. Returns 0 if it
 * sees that the clock was set back.
 */
async function offsetOfTime(file: FileHandle, size: number, since: number): Promise<number> {
  let low = await recordAfter(file, 0);
  const last = await recordAfter(file, Math.max(0, size - BLOCK));
  if (!low || low.time >= since - MAX_DISORDER) return 0;
  let high: Mark = last ?? { offset: size, time: Number.POSITIVE_INFINITY };
  while (high.offset - low.offset > 2 * BLOCK) {
    const offset = Math.floor((low.offset + high.offset) / 2);
    const middle = await recordAfter(file, offset);
    if (!middle) {
      high = { ...high, offset };
      continue;
    }
    if (middle.time < low.time - MAX_DISORDER || middle.time > high.time + MAX_DISORDER) return 0;
    if (middle.time < since - MAX_DISORDER) low = middle;
    else high = middle;
  }
  return low.offset;
}

/**
 * @param hasExited whether an unfinished line at the end counts as one
 */
export async function findLogStart(
  file: FileHandle,
  path: string,
  { tail, since }: LogRange,
  hasExited: boolean,
): Promise<LogStart> {
  const { size } = await file.stat();
  if (tail === undefined) {
    const offset = since === undefined ? 0 : await offsetOfTime(file, size, since);
    return { offset, unfinished: await unfinishedAt(file, path, offset), size };
  }
  const atEnd = hasExited ? await unfinishedAt(file, path, size) : [];
  const streams = [...new Set(atEnd.map(({ stream }) => stream))];
  if (hasExited && tail <= streams.length) {
    const kept = streams.slice(streams.length - tail);
    return { offset: size, unfinished: atEnd.filter(({ stream }) => kept.includes(stream)), size };
  }
  const offset = await offsetOfLines(file, size, tail - streams.length);
  return { offset, unfinished: await unfinishedAt(file, path, offset), size };
}
