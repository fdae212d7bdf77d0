// Reads, tails and follows container log files (upstream's pkg/kubelet/kuberuntime/logs).
import { type FileHandle, realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { type DirectoryWatcher, watchDirectory } from "../../platform/watch-directory.ts";
import { openLog } from "../cri/log-file.ts";
import { type LogLine, parseLogLines } from "../cri/log-format.ts";
import { LineJoiner } from "../cri/log-lines.ts";
import { findLogStart } from "../cri/log-tail.ts";

export interface LogOptions {
  follow?: boolean;
  /** The number of lines to read from the end of the log. */
  tail?: number;
  /** Lines before this time are skipped. In milliseconds since the epoch. */
  since?: number;
  timestamps?: boolean;
  limitBytes?: number;
  stream?: "stdout" | "stderr";
}

export interface LogSource {
  path: string;
  /** Whether the container may still write. */
  running(): boolean;
  /** Calls back when the container's state may have changed. Returns an unsubscribe function. */
  onChange(fn: () => void): () => void;
}

const BLOCK = 262_144;
const NEWLINE = 0x0a;
const FULL_TIME = "2006-01-02T15:04:05.999999999Z";

/** Wakes a reader when a directory or a container changes. */
class Waker {
  #wake: (() => void) | undefined;
  #pending = false;
  readonly #watcher: DirectoryWatcher;
  readonly #unsubscribe: () => void;

  /** @param path the log file itself, to which `source.path` may be a link */
  constructor(source: LogSource, path: string, signal: AbortSignal) {
    const fire = () => {
      this.#pending = true;
      this.#wake?.();
    };
    this.#watcher = watchDirectory(dirname(path), fire);
    this.#unsubscribe = source.onChange(fire);
    signal.addEventListener("abort", fire, { once: true });
  }

  async wait(): Promise<void> {
    if (!this.#pending)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    this.#wake = undefined;
    this.#pending = false;
  }

  close(): void {
    this.#watcher.close();
    this.#unsubscribe();
  }
}

/** The log's content in chunks. Throws an ENOENT error when there is no such file. */
export async function* readLog(
  source: LogSource,
  options: LogOptions,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  let budget = options.limitBytes ?? Number.POSITIVE_INFINITY;
  if (budget <= 0) return;
  const format = new Formatter(options);
  for await (const lines of logLines(source, options, signal)) {
    const out = format.lines(lines).subarray(0, budget);
    budget -= out.length;
    if (out.length > 0) yield out;
    if (budget <= 0) return;
  }
}

type Range = Pick<LogOptions, "follow" | "tail" | "since">;

/** Yields batches of whole lines. Throws as readLog. */
export async function* logLines(
  source: LogSource,
  options: Range,
  signal: AbortSignal,
): AsyncGenerator<LogLine[]> {
  const joiner = new LineJoiner();
  const hadExited = !source.running();
  for await (const records of logRecords(source, options, signal))
    yield records ? joiner.push(records) : joiner.flush(false);
  yield joiner.flush(options.follow ? !signal.aborted : hadExited);
}

/**
 * Yields batches of records as the runtime wrote them, and undefined whenever it catches up with a
 * followed log. Throws as readLog.
 */
export async function* logRecords(
  source: LogSource,
  { follow, tail, since }: Range,
  signal: AbortSignal,
): AsyncGenerator<Iterable<LogLine> | undefined> {
  let file = await openLog(source.path);
  let waker: Waker | undefined;
  try {
    if (follow) waker = new Waker(source, await realpath(source.path), signal);
    const start = await findLogStart(file, source.path, { tail, since }, !source.running());
    yield start.unfinished;
    let { offset } = start;
    // The container may keep writing while the tail is read.
    const limit = follow || tail === undefined ? Number.POSITIVE_INFINITY : start.size;
    let rest: Buffer = Buffer.alloc(0);
    /** Whether the file has been rotated. */
    let isRotated = false;
    const buffer = Buffer.allocUnsafe(BLOCK);
    while (!signal.aborted && offset < limit) {
      // Check before reading, so that output written just before the exit is not missed.
      const running = source.running();
      const { bytesRead } = await file.read(buffer, 0, Math.min(BLOCK, limit - offset), offset);
      if (bytesRead > 0) {
        offset += bytesRead;
        const data = Buffer.concat([rest, buffer.subarray(0, bytesRead)]);
        rest = data.subarray(data.lastIndexOf(NEWLINE) + 1);
        yield parseLogLines(data);
        continue;
      }
      if (!waker) return;
      if (isRotated || (await rotated(file, source.path))) {
        // Read the old file once more, for output written between the last read and the rename.
        isRotated = !isRotated;
        if (isRotated) continue;
        await file.close();
        file = await openLog(source.path);
        offset = 0;
        continue;
      }
      if (!running) return;
      yield undefined;
      await waker.wait();
    }
  } finally {
    waker?.close();
    await file.close();
  }
}

async function rotated(file: FileHandle, path: string): Promise<boolean> {
  const [opened, current] = await Promise.all([file.stat(), stat(path).catch(() => undefined)]);
  return current !== undefined && current.ino !== opened.ino;
}

/** Runtimes leave out trailing zeros, but clients cut the timestamp off by its width. */
const withNanoseconds = (time: string): string =>
  time.length === FULL_TIME.length && time.endsWith("Z")
    ? time
    : time.replace(
        /(?<=T\d\d:\d\d:\d\d)(?:\.(\d*))?/,
        (_, digits = "") => `.${digits.padEnd(9, "0")}`,
      );

/** Turns lines of the CRI's format into what the application wrote. */
class Formatter {
  readonly #options: LogOptions;
  #atStart = true;

  constructor(options: LogOptions) {
    this.#options = options;
  }

  lines(lines: readonly LogLine[]): Buffer {
    const { since, stream, timestamps } = this.#options;
    const shown = lines.filter(
      (line) =>
        (!stream || line.stream === stream) &&
        !(since !== undefined && Date.parse(line.time) < since),
    );
    // An upper bound, for one allocation.
    let capacity = 0;
    for (const { content, time } of shown)
      capacity += content.length + 1 + (timestamps ? time.length + FULL_TIME.length : 0);
    const out = Buffer.allocUnsafe(capacity);
    let length = 0;
    for (const { content, time, partial } of shown) {
      if (timestamps && this.#atStart)
        length += out.write(`${withNanoseconds(time)} `, length, "latin1");
      out.set(content, length);
      length += content.length;
      if (!partial) out[length++] = NEWLINE;
      this.#atStart = !partial;
    }
    return out.subarray(0, length);
  }
}
