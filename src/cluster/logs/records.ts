// Parses klog-format logs into records, and merges records by timestamp.

/**
 * A timestamped log line with its indented continuation lines, or other output between such lines,
 * such as a crash report.
 */
export interface LogRecord {
  /** Milliseconds since 1970. */
  readonly time: number;
  /** The logger name. Other output has that of the preceding line, if any. */
  readonly component: string;
  readonly text: string;
}

/** "I1218 17:21:36.814000    1234 kubelet] …" */
const HEADER = /^[IWEF](\d\d)(\d\d) (\d\d):(\d\d):(\d\d)\.(\d{3})\d* +\d+ ([^\]]+)\] /;

const DAY = 86_400_000;

/** klog omits the year, so this picks the latest one that is not in the future. */
function timeOf(match: RegExpExecArray, now: Date): number {
  const [month, day, hour, minute, second, ms] = match.slice(1, 7).map(Number) as [
    number,
    number,
    number,
    number,
    number,
    number,
  ];
  const inYear = (year: number) =>
    new Date(year, month - 1, day, hour, minute, second, ms).getTime();
  const time = inYear(now.getFullYear());
  return time > now.getTime() + DAY ? inYear(now.getFullYear() - 1) : time;
}

/**
 * Groups lines into records. Other output gets the latest time at which it can have been written:
 * on a quiet cluster, the line before a crash report is old.
 * @param writtenAt when the last line was written, in milliseconds since 1970
 */
export async function* parseRecords(
  lines: Iterable<string> | AsyncIterable<string>,
  now: Date,
  writtenAt: number = now.getTime(),
): AsyncGenerator<LogRecord> {
  let last: (Omit<LogRecord, "time"> & { time?: number }) | undefined;
  for await (const line of lines) {
    const match = HEADER.exec(line);
    if (!match && last && (last.time === undefined || /^\s|^$/.test(line))) {
      last = { ...last, text: `${last.text}\n${line}` };
      continue;
    }
    const time = match ? timeOf(match, now) : undefined;
    if (last) yield { ...last, time: last.time ?? time! };
    last = { time, component: match?.[7] ?? last?.component ?? "", text: line };
  }
  if (last) yield { ...last, time: last.time ?? writtenAt };
}

/** Merges the records of several logs by time. Each log's records keep their order. */
export async function* mergeByTime(
  logs: readonly AsyncGenerator<LogRecord>[],
): AsyncGenerator<LogRecord> {
  const heads = await Promise.all(logs.map(async (log) => ({ log, next: await log.next() })));
  for (;;) {
    const open = heads.filter(({ next }) => !next.done);
    if (open.length === 0) return;
    const first = open.reduce((a, b) => (b.next.value!.time < a.next.value!.time ? b : a));
    yield first.next.value as LogRecord;
    first.next = await first.log.next();
  }
}

/** The last `count` records, or all if it is negative. */
export async function* tailRecords(
  count: number,
  all: AsyncIterable<LogRecord>,
): AsyncGenerator<LogRecord> {
  if (count < 0) return yield* all;
  let kept: LogRecord[] = [];
  for await (const record of all) {
    kept.push(record);
    // Trimming in batches keeps the amortized cost per record constant.
    if (kept.length >= 2 * count + 1) kept = kept.slice(kept.length - count);
  }
  yield* count === 0 ? [] : kept.slice(-count);
}
