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

/** Parses a line without its newline. Returns undefined if it is malformed. */
export function parseLogLine(line: Buffer): LogLine | undefined {
  if (line[0] === OPENING_BRACE) return parseDockerLine(line);
  const a = line.indexOf(SPACE);
  const b = a < 0 ? -1 : line.indexOf(SPACE, a + 1);
  if (b < 0) return undefined;
  const stream = line.toString("latin1", a + 1, b);
  if (stream !== "stdout" && stream !== "stderr") return undefined;
  const c = line.indexOf(SPACE, b + 1);
  const tags = line.toString("latin1", b + 1, c < 0 ? line.length : c);
  return {
    // conmon writes the UTC time zone as "+00:00", and containerd as "Z".
    time: line.toString("latin1", 0, a).replace("+00:00", "Z"),
    stream,
    partial: tags.split(":").includes("P"),
    content: c < 0 ? Buffer.alloc(0) : line.subarray(c + 1),
  };
}

/** Parses complete lines, skipping malformed ones and a trailing fragment. */
export function* parseLogLines(data: Buffer): Generator<LogLine> {
  for (let start = 0; start < data.length; ) {
    const end = data.indexOf(NEWLINE, start);
    if (end < 0) return;
    const line = parseLogLine(data.subarray(start, end));
    start = end + 1;
    if (line) yield line;
  }
}
