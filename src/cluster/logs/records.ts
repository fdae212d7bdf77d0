// Parses klog-format logs into records, and merges records by timestamp.

/**
 * A timestamped log line, plus any continuation lines without a timestamp, such as a stack trace.
 */
export interface LogRecord {
  /** Milliseconds since 1970. */
  readonly time: number;
  /** The logger name. Empty for other output, such as a crash message. */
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

/** Groups lines into records. */
export async function* parseRecords(
  lines: Iterable<string> | AsyncIterable<string>,
  now: Date,
): AsyncGenerator<LogRecord> {
  let last: LogRecord | undefined;
  for await (const line of lines) {
    const match = HEADER.exec(line);
    if (!match && last) {
      last = { ...last, text: `${last.text}\n${line}` };
      continue;
    }
    if (last) yield last;
    last = match
      ? { time: timeOf(match, now), component: match[7]!, text: line }
      : { time: 0, component: "", text: line };
  }
  if (last) yield last;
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
