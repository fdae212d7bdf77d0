// Turns the records of a container's log into whole lines. containerd holds each stream back until
// its newline, but conmon writes a partial record whenever a read ends inside a line, and the other
// stream's records can come before the rest.
import { type LogLine, parseLogLines } from "./log-format.ts";

/** Bytes of an unfinished line from which containerd writes it (max_container_log_line_size). */
const LONG_LINE = 16_384;
/** Bytes at which an unfinished line is passed on in any case, to bound the memory. */
export const MAX_LINE = 1 << 20;
const NEWLINE = Buffer.from("\n");

/** Copies the partial records of a line, because each is a view that would keep its whole block. */
class UnfinishedLine {
  length = 0;
  #bytes = Buffer.alloc(0);
  #last!: Omit<LogLine, "content">;

  append({ content, ...last }: LogLine): void {
    const length = this.length + content.length;
    if (length > this.#bytes.length) {
      const capacity = Math.max(length, Math.min(2 * length, MAX_LINE));
      this.#bytes = Buffer.concat([this.#bytes], capacity);
    }
    content.copy(this.#bytes, this.length);
    this.length = length;
    this.#last = last;
  }

  toLine(): LogLine {
    return { ...this.#last, content: this.#bytes.subarray(0, this.length) };
  }
}

export class LineJoiner {
  readonly #pending = new Map<LogLine["stream"], UnfinishedLine>();

  /** Returns the lines that the records complete. Each has the time of its last record. */
  push(records: Iterable<LogLine>): LogLine[] {
    const lines: LogLine[] = [];
    for (const record of records) {
      const { stream, partial } = record;
      if (!partial && !this.#pending.has(stream)) {
        lines.push(record);
        continue;
      }
      const line = this.#pending.getOrInsertComputed(stream, () => new UnfinishedLine());
      line.append(record);
      if (!partial || line.length >= MAX_LINE) lines.push(this.#take(stream));
    }
    return lines;
  }

  /** Returns the unfinished lines to show at the end of the log: all once the container has exited. */
  flush(hasExited: boolean): LogLine[] {
    return [...this.#pending]
      .filter(([, { length }]) => hasExited || length >= LONG_LINE)
      .map(([stream]) => this.#take(stream));
  }

  #take(stream: LogLine["stream"]): LogLine {
    const line = this.#pending.get(stream)!.toLine();
    this.#pending.delete(stream);
    return line;
  }
}

const textOf = (lines: readonly LogLine[]): Buffer =>
  Buffer.concat(lines.flatMap(({ content, partial }) => (partial ? content : [content, NEWLINE])));

/**
 * Yields what a container has printed, from the bytes of its log.
 * @param unfinished the partial records that come before them
 */
export async function* printedText(
  log: AsyncIterable<Buffer>,
  unfinished: readonly LogLine[] = [],
): AsyncGenerator<Buffer> {
  const joiner = new LineJoiner();
  yield textOf(joiner.push(unfinished));
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of log) {
    const data = Buffer.concat([rest, chunk]);
    rest = data.subarray(data.lastIndexOf(NEWLINE) + 1);
    yield textOf(joiner.push(parseLogLines(data)));
  }
  yield textOf(joiner.flush(true));
}
