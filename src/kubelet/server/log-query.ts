// GET /logs/?query=NAME: the log of a service of the node, from the journal or from /var/log
// (KEP-2258).

// biome-ignore lint/style/noRestrictedImports: the journal is streamed
import { spawn } from "node:child_process";
import { ErrorList } from "../../api/validation/errors.ts";
import { withoutOomProtection } from "../../platform/runtime/oom-score.ts";
import { HttpError } from "./http.ts";
import { systemLogs } from "./system-logs.ts";

const MAX_SERVICES = 4;
const MAX_NAME = 256;
const MAX_TAIL_LINES = 100_000;
/** The timeout of journalctl, in milliseconds. */
const TIMEOUT = 30_000;

export interface LogQuery {
  readonly services: readonly string[];
  /** The path of a log file, relative to /var/log. */
  readonly file: string | undefined;
  /**
   * Arguments of journalctl. Each has the form --flag=value, so that a client's value cannot be
   * parsed as a flag.
   */
  readonly options: readonly string[];
}

function throwIfAny({ list }: ErrorList, status: number): void {
  const texts = list.map(({ field, message }) => `${field}: ${message}`);
  if (texts.length > 0)
    throw new HttpError(status, `${texts.length === 1 ? texts[0] : `[${texts.join(", ")}]`}\n`);
}

const journalTime = (ms: number) =>
  `${new Date(ms).toISOString().slice(0, 19).replace("T", " ")} UTC`;

/**
 * Parses a log query. Returns undefined if the request has none. Throws HttpError 400 for a
 * malformed parameter, and 406 for a value that is not allowed.
 */
export function parseLogQuery(parameters: URLSearchParams): LogQuery | undefined {
  const errors = new ErrorList();
  const number = (name: string, format: RegExp, parse: (text: string) => number, why: string) => {
    const text = parameters.get(name);
    if (text && (!format.test(text) || Number.isNaN(parse(text)))) errors.invalid(name, text, why);
    return text ? parse(text) : undefined;
  };
  const [since, until] = ["sinceTime", "untilTime"].map((name) =>
    number(name, /^\d{4}-\d\d-\d\dT/, Date.parse, "invalid time format"),
  );
  const [boot, lines] = ["boot", "tailLines"].map((name) =>
    number(name, /^[-+]?\d{1,9}$/, Number, "must be an integer"),
  );
  const names = parameters.getAll("query").filter((name) => name.trim() !== "");
  if (parameters.has("query") && names.length === 0)
    errors.invalid("query", parameters.getAll("query"), "may not be empty");
  throwIfAny(errors, 400);

  const values = {
    since: since && journalTime(since),
    until: until && journalTime(until),
    lines,
    boot,
    grep: parameters.get("pattern") || undefined,
  };
  const options = Object.entries(values).flatMap(([flag, value]) =>
    value === undefined ? [] : [`--${flag}=${value}`],
  );
  if (names.length === 0 && options.length === 0) return undefined;
  const files = names.filter((name) => /[/\\]/.test(name));
  const services = names.filter((name) => !files.includes(name));
  for (const name of services) {
    if (name.length > MAX_NAME)
      errors.invalid("query", name, `length must be less than ${MAX_NAME}`);
    else if (!/^[\w.:@-]+$/.test(name))
      errors.invalid("query", name, "input contains unsupported characters");
  }
  if (services.length > MAX_SERVICES) errors.tooMany("query", services.length, MAX_SERVICES);
  if (names.length === 0) errors.required("query", "cannot be empty with options");
  else if (files.length > 0 && services.length > 0)
    errors.invalid("query", names, "cannot specify a file and service");
  else if (files.length > 1) errors.invalid("query", files, "cannot specify more than one file");
  else if (files.length === 1 && options.length > 0)
    errors.invalid("query", files, "cannot specify file with options");
  if (since! > until!)
    errors.invalid("untilTime", parameters.get("untilTime"), "must be after `sinceTime`");
  if (boot! > 0) errors.invalid("boot", boot, "must be less than 1");
  if (lines! < 0 || lines! > MAX_TAIL_LINES)
    errors.invalid("tailLines", lines, `must be between 0 and ${MAX_TAIL_LINES}, inclusive`);
  if (values.grep?.includes("\0")) errors.invalid("pattern", values.grep, "must not contain NUL");
  throwIfAny(errors, 406);
  return { services, file: files[0], options };
}

/**
 * Yields the output of journalctl, including its errors. Yields nothing if journalctl is not
 * installed.
 */
async function* journalctl(args: readonly string[], signal: AbortSignal): AsyncGenerator<Buffer> {
  const child = withoutOomProtection(() =>
    spawn("journalctl", args, {
      stdio: ["ignore", "pipe", "pipe"],
      signal,
      timeout: TIMEOUT,
    }),
  );
  const stderr: Buffer[] = [];
  child.stderr.on("data", (chunk: Buffer) => stderr.push(chunk));
  const closed = new Promise((resolve) => child.on("error", resolve).on("close", resolve));
  if (child.pid === undefined) return;
  yield* child.stdout;
  await closed;
  yield* stderr;
}

/** A query has no ranges and no listings. */
const wholeFile = { url: "/", headers: {} };

type LogReply = Parameters<typeof systemLogs>[2];

/**
 * Appends a service's log file to the response. Tries NAME, NAME.log and NAME/NAME.log, in that
 * order.
 */
async function serviceFile(service: string, reply: LogReply, directory: string): Promise<void> {
  // The response has already begun, and other services may follow, so only a file's content is
  // passed on.
  let isFile = false;
  const bodyOnlyReply = {
    signal: reply.signal,
    write: (chunk: Buffer) => reply.write(chunk),
    writeHead() {
      isFile = true;
    },
    end() {},
    text() {},
  };
  for (const path of [[service], [`${service}.log`], [service, `${service}.log`]]) {
    await systemLogs(path, wholeFile, bodyOnlyReply, directory).catch((error: unknown) => {
      if (!(error instanceof HttpError)) throw error;
    });
    if (isFile) return;
  }
  await reply.write(Buffer.from(`\nlog not found for ${service}\n`));
}

export async function queryLogs(
  { services, file, options }: LogQuery,
  reply: LogReply,
  directory = "/var/log",
): Promise<void> {
  if (file !== undefined)
    return systemLogs(file.split("/"), wholeFile, reply, directory).catch((error: unknown) => {
      if (!(error instanceof HttpError)) throw error;
      const errors = new ErrorList();
      errors.invalid("query", [file], "no such file or directory");
      throwIfAny(errors, 406);
    });
  const units = Buffer.concat(
    await Array.fromAsync(journalctl(["--field=_SYSTEMD_UNIT"], reply.signal)),
  )
    .toString()
    .split("\n");
  const inJournal = services.filter((name) => units.includes(`${name}.service`));
  const inFiles = services.filter((name) => !inJournal.includes(name));
  reply.writeHead(200, "text/plain; charset=utf-8");
  if (inJournal.length > 0) {
    const args = [
      "--utc",
      "--no-pager",
      "--output=short-precise",
      ...options,
      ...inJournal.map((name) => `--unit=${name}`),
    ];
    for await (const chunk of journalctl(args, reply.signal)) await reply.write(chunk);
  }
  if (inFiles.length > 0 && options.length > 0)
    await reply.write(
      Buffer.from(
        `\noptions present and query resolved to log files for [${inFiles.join(" ")}]\ntry without specifying options\n`,
      ),
    );
  else for (const name of inFiles) await serviceFile(name, reply, directory);
  reply.end();
}
