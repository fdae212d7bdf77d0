// The log format of the CRI: a line is `time stream tags content`, where the
// tag P marks a partial line that continues in the next entry (kubernetes/design-proposals,
// kubelet-cri-logging).

export interface LogLine {
  /** RFC 3339 with nanoseconds. */
  time: string;
  stream: "stdout" | "stderr";
  partial: boolean;
  content: Buffer;
}

const SPACE = 0x20;
const NEWLINE = 0x0a;
const OPENING_BRACE = 0x7b;

/** Docker's json-file format, which cri-dockerd links to. */
function parseDockerLine(line: Buffer): LogLine | undefined {
  let record: Record<string, unknown>;
  try {
    record = JSON.parse(line.toString());
  } catch {
    // A torn or damaged record.
    return undefined;
  }
  const { log, stream, time } = record;
  if (typeof log !== "string" || typeof time !== "string") return undefined;
  if (stream !== "stdout" && stream !== "stderr") return undefined;
  const partial = !log.endsWith("\n");
  return { time, stream, partial, content: Buffer.from(partial ? log : log.slice(0, -1)) };
}

const TAG_P = 0x50;
const streamFields = (["stdout", "stderr"] as const).map(
  (stream) => [stream, Buffer.from(` ${stream} `)] as const,
);
const STREAM_FIELD_BYTES = " stdout ".length;
/** conmon writes the UTC time zone so, and containerd as "Z". */
const UTC_OFFSET = Buffer.from("+00:00");

function hasAt(data: Buffer, at: number, bytes: Buffer): boolean {
  for (let i = 0; i < bytes.length; i++) if (data[at + i] !== bytes[i]) return false;
  return true;
}

/** Returns `end` if there is none. */
function nextSpace(data: Buffer, start: number, end: number): number {
  let at = start;
  while (at < end && data[at] !== SPACE) at++;
  return at;
}

/**
 * Parses a line without its newline. Returns undefined if it is malformed. It compares bytes, because
 * a string for each field would take most of the time of `kubectl logs`.
 */
function parseRecord(data: Buffer, start: number, end: number): LogLine | undefined {
  if (data[start] === OPENING_BRACE) return parseDockerLine(data.subarray(start, end));
  const timeEnd = nextSpace(data, start, end);
  const tagsStart = timeEnd + STREAM_FIELD_BYTES;
  const stream = streamFields.find((field) => hasAt(data, timeEnd, field[1]))?.[0];
  if (!stream || tagsStart > end) return undefined;
  const tagsEnd = nextSpace(data, tagsStart, end);
  const zoneStart = timeEnd - UTC_OFFSET.length;
  return {
    time: hasAt(data, zoneStart, UTC_OFFSET)
      ? `${data.toString("latin1", start, zoneStart)}Z`
      : data.toString("latin1", start, timeEnd),
    stream,
    partial:
      tagsEnd === tagsStart + 1
        ? data[tagsStart] === TAG_P
        : data.toString("latin1", tagsStart, tagsEnd).split(":").includes("P"),
    content: data.subarray(tagsEnd + 1, end),
  };
}

/** Parses complete lines, skipping malformed ones and a trailing fragment. */
export function* parseLogLines(data: Buffer): Generator<LogLine> {
  for (let start = 0; start < data.length;) {
    const end = data.indexOf(NEWLINE, start);
    if (end < 0) return;
    const line = parseRecord(data, start, end);
    start = end + 1;
    if (line) yield line;
  }
}
