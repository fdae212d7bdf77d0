// The messages between a program and the child process that runs its clusters: one line of JSON
// each, on the child's standard input and output. Both ends are the same copy of kubun, so there is
// no version.

import { type Status, StatusError } from "../api/status.ts";
import type { WatchEvent } from "../client/transport.ts";
import { digitsOfRawInteger } from "../platform/bigint-json.ts";

/** A call of a Backend method or, with `as`, of a method of that user's transport. */
export interface Call {
  /** Absent for "start" and "check". */
  cluster?: number;
  as?: readonly [user: string, ...groups: string[]];
  method: string;
  args: readonly unknown[];
}

/** A request with only an ID cancels that watch, log or check. */
export interface Request {
  id: number;
  call?: Call;
  /** Holds back the events of a watch or a log, or lets them flow again. */
  isPaused?: boolean;
}

/** The API server calls a webhook of the program, which responds with "answerWebhook". */
export interface WebhookCall {
  id: number;
  path: string;
  body: string;
}

/** The cluster's clock has moved. With `remaining`, the program responds with "endTurn". */
export interface ClockStep {
  offset: number;
  /** The milliseconds until the advance ends. */
  remaining?: number;
}

/** The intermediate messages that a watch, a log, "serveWebhooks" or "advance" sends before its final reply. */
export type Progress = { opened: true } | { event: WatchEvent | string | WebhookCall | ClockStep };
export type Reply = { id: number } & (
  | Progress
  | { value: unknown }
  | { error: EncodedError }
  | { warning: string }
);

export interface EncodedError {
  name: string;
  message: string;
  status?: Status;
}

export function encodeError(error: unknown): EncodedError {
  const { name, message } = error instanceof Error ? error : new Error(String(error));
  return { name, message, status: error instanceof StatusError ? error.status : undefined };
}

const errorClasses: Record<string, ErrorConstructor> = { RangeError, TypeError, SyntaxError };

export const decodeError = ({ name, message, status }: EncodedError): Error =>
  status ? new StatusError(status) : new (errorClasses[name] ?? Error)(message);

// A JSON number would not tell a BigInt from a number of the same value. So a BigInt travels as
// a string that begins with NUL, and a string that begins with NUL is escaped with a second NUL.
const MARK = "\0";

function encodeBigInts(this: Record<string, unknown>, key: string, value: unknown): unknown {
  // Read `this[key]`, because `value` has already passed through BigInt.prototype.toJSON if a
  // program defines it.
  if (typeof this[key] === "bigint") return `${MARK}${this[key]}`;
  // An object that was read from the cluster has a toJSON that makes its BigInts raw JSON.
  const digits = digitsOfRawInteger(value);
  if (digits !== undefined && !Number.isSafeInteger(Number(digits))) return MARK + digits;
  return typeof value === "string" && value.startsWith(MARK) ? MARK + value : value;
}

function decodeBigInts(_key: string, value: unknown): unknown {
  if (typeof value !== "string" || !value.startsWith(MARK)) return value;
  return value.startsWith(MARK, 1) ? value.slice(1) : BigInt(value.slice(1));
}

export const encode = (message: Request | Reply): string =>
  `${JSON.stringify(message, encodeBigInts)}\n`;

/**
 * Calls `receive` with each message of a stream. node:readline is not used, because it also splits
 * lines at U+2028.
 */
export function readMessages<T extends Request | Reply>(
  stream: NodeJS.ReadableStream,
  receive: (message: T) => void,
): void {
  let rest = "";
  stream.setEncoding("utf8").on("data", (chunk: string) => {
    const lines = chunk.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop()!;
    for (const line of lines)
      receive(JSON.parse(line, line.includes("\\u0000") ? decodeBigInts : undefined) as T);
  });
}
