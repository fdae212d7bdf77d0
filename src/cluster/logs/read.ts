// Reads and follows the records of some components in a cluster's log files.
import { createReadStream, statSync } from "node:fs";
import { createInterface } from "node:readline";
import { type LogRecord, mergeByTime, parseRecords, tailRecords } from "./records.ts";
import { followAppendedLines } from "./tail.ts";

export interface LogQuery {
  /** The names of the loggers. Default: all. */
  loggers?: readonly string[] | undefined;
  /** Earlier records are skipped. In milliseconds since the epoch. */
  since?: number | undefined;
  /** The number of most recent records. Default: all. */
  tail?: number | undefined;
  /** If set, keeps streaming new records, like `tail -f`, until this signal aborts. */
  followUntil?: AbortSignal | undefined;
  /** Returns the output for a record of a file. */
  format(record: LogRecord, file: string): string;
}

/** Yields the formatted records in the order of their times. A missing file counts as empty. */
export async function* readLogs(files: readonly string[], query: LogQuery): AsyncGenerator<string> {
  const { loggers, since = 0, tail = -1, followUntil, format } = query;
  async function* select(
    file: string,
    lines: Iterable<string> | AsyncIterable<string>,
    writtenAt?: number,
  ): AsyncGenerator<LogRecord> {
    for await (const record of parseRecords(lines, new Date(), writtenAt))
      if (record.time >= since && (loggers?.includes(record.component) ?? true))
        yield { ...record, text: format(record, file) };
  }
  const sizes = files.map((file): [string, number] => [
    file,
    statSync(file, { throwIfNoEntry: false })?.size ?? 0,
  ]);
  using streams = new DisposableStack();
  const logs = sizes.map(async function* ([file, size]) {
    if (size === 0) return;
    const input = streams.adopt(
      createReadStream(file, { end: size - 1 }),
      (stream) => void stream.destroy(),
    );
    const writtenAt = statSync(file, { throwIfNoEntry: false })?.mtimeMs;
    yield* select(file, createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY }), writtenAt);
  });
  for await (const { text } of tailRecords(tail, mergeByTime(logs))) yield text;
  if (!followUntil) return;
  // Rotated files are not followed: rotation fills them with lines that were already read.
  const offsets = new Map(sizes.filter(([file]) => !file.endsWith(".1")));
  for await (const { file, lines } of followAppendedLines(offsets, followUntil))
    for await (const { text } of select(file, lines)) yield text;
}
