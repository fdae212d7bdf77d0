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

const BLOCK = 65_536;
const NEWLINE = 0x0a;

interface Block {
  offset: number;
  /** Starts with a record. */
  data: Buffer;
}

/** Yields the file up to `end` in blocks, the last first. */
async function* blocksBefore(file: FileHandle, end: number): AsyncGenerator<Block> {
  for (let length = BLOCK; end > 0; ) {
    const start = Math.max(0, end - length);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(end - start), 0, end - start, start);
    const data = buffer.subarray(0, bytesRead);
    const skipped = start === 0 ? 0 : data.subarray(0, -1).indexOf(NEWLINE) + 1;
    if (start > 0 && skipped === 0 && length < MAX_LINE) {
      length *= 2;
      continue;
    }
    end = start + skipped;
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
    for (let end = data.lastIndexOf(NEWLINE) + 1; end > 0; ) {
      const start = data.subarray(0, end - 1).lastIndexOf(NEWLINE) + 1;
      const [record] = parseLogLines(data.subarray(start, end));
      if (record && !record.partial && left-- === 0) return offset + end;
      end = start;
    }
  return 0;
}

/**
 * @param tail the number of lines to read from the end, or undefined for all
 * @param hasExited whether an unfinished line at the end counts as one
 */
export async function findLogStart(
  file: FileHandle,
  path: string,
  tail: number | undefined,
  hasExited: boolean,
): Promise<LogStart> {
  const { size } = await file.stat();
  if (tail === undefined) return { offset: 0, unfinished: await unfinishedAt(file, path, 0), size };
  const atEnd = hasExited ? await unfinishedAt(file, path, size) : [];
  const streams = [...new Set(atEnd.map(({ stream }) => stream))];
  if (hasExited && tail <= streams.length) {
    const kept = streams.slice(streams.length - tail);
    return { offset: size, unfinished: atEnd.filter(({ stream }) => kept.includes(stream)), size };
  }
  const offset = await offsetOfLines(file, size, tail - streams.length);
  return { offset, unfinished: await unfinishedAt(file, path, offset), size };
}
