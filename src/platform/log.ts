// Structured log lines in klog's text format (k8s.io/klog/v2), to stderr:
//   I0102 15:04:05.000000    1234 kubelet] Pod started pod="default/hello"

import { stringifyJson } from "./bigint-json.ts";
import { writeLogLine } from "./log-output.ts";
import { processId } from "./process-info.ts";

export type Fields = Record<string, unknown>;

export interface Logger {
  /** Level 0 is always logged, and higher levels with -v. */
  info(message: string, fields?: Fields, level?: number): void;
  warn(message: string, fields?: Fields): void;
  error(message: string, error?: unknown, fields?: Fields): void;
}

interface LogSettings {
  verbosity: number;
  write(line: string): void;
}

const processSettings: LogSettings = { verbosity: 0, write: writeLogLine };
const pinnedSettings = new Map<string, LogSettings>();
const settingsOf = (name: string): LogSettings => pinnedSettings.get(name) ?? processSettings;

export function setVerbosity(level: number): void {
  processSettings.verbosity = level;
}

type Write = (line: string) => void;

const verbosityByName = new Map<string, number>();
const copyByName = new Map<string, Write>();

/** Raises the verbosity of the loggers of this name above that of the process, or resets it. */
export function setLoggerVerbosity(name: string, level: number | undefined): void {
  verbosityByName.set(name, level ?? 0);
}

/** Sends the lines of the loggers of this name to a second writer too. */
export function copyLog(name: string, write: Write): Disposable {
  copyByName.set(name, write);
  return {
    [Symbol.dispose]: () => void (copyByName.get(name) === write && copyByName.delete(name)),
  };
}

/** Redirects log lines, and returns a function that restores the previous writer. */
export function setLogWriter(next: (line: string) => void): () => void {
  const before = processSettings.write;
  processSettings.write = next;
  return () => {
    processSettings.write = before;
  };
}

/**
 * Makes the loggers of this name keep the current writer and verbosity, so that a second program in
 * the process can set its own.
 */
export function pinLogger(name: string): void {
  pinnedSettings.set(name, { ...processSettings });
}

const problemListeners = new Set<(text: string) => void>();

/**
 * Passes every warning and error, without its header, to a listener. Returns a function that
 * removes it.
 */
export function onWarningOrError(listener: (text: string) => void): () => void {
  problemListeners.add(listener);
  return () => void problemListeners.delete(listener);
}

let utcOffsetAt = (time: number): number => -60_000 * new Date(time).getTimezoneOffset();

/**
 * Replaces the function that returns how many milliseconds the log's local time is ahead of UTC.
 */
export function setLogTimeZone(offsetAt: (time: number) => number): void {
  utcOffsetAt = offsetAt;
}

const pad = (n: number, width: number) => String(n).padStart(width, "0");

function header(severity: string, name: string): string {
  const now = Date.now();
  const d = new Date(now + utcOffsetAt(now));
  const date = `${pad(d.getUTCMonth() + 1, 2)}${pad(d.getUTCDate(), 2)}`;
  const time = `${pad(d.getUTCHours(), 2)}:${pad(d.getUTCMinutes(), 2)}:${pad(d.getUTCSeconds(), 2)}.${pad(d.getUTCMilliseconds(), 3)}000`;
  return `${severity}${date} ${time} ${String(processId()).padStart(7)} ${name}] `;
}

function value(v: unknown): string {
  if (v instanceof Error) return JSON.stringify(v.message);
  if (typeof v === "number" || typeof v === "boolean" || v === null) return String(v);
  return typeof v === "string" ? JSON.stringify(v) : (stringifyJson(v) ?? String(v));
}

function format(fields?: Fields): string {
  if (!fields) return "";
  let text = "";
  for (const [k, v] of Object.entries(fields)) if (v !== undefined) text += ` ${k}=${value(v)}`;
  return text;
}

/** The value for a field `stack`, where an error is a bug that its message does not locate. */
export const stackOf = (error: unknown): string | undefined =>
  error instanceof Error ? error.stack : undefined;

/**
 * Creates a component's logger. `name` takes the place of klog's file name.
 * @param copyTo gets this logger's lines too, in place of the writer of `copyLog`
 */
export function logger(name: string, copyTo?: Write): Logger {
  const isEnabled = (level: number): boolean =>
    level <= settingsOf(name).verbosity || level <= (verbosityByName.get(name) ?? 0);
  const write = (line: string): void => {
    settingsOf(name).write(line);
    (copyTo ?? copyByName.get(name))?.(line);
  };
  const writeProblem = (severity: "W" | "E", text: string): void => {
    write(`${header(severity, name)}${text}\n`);
    for (const listener of problemListeners) listener(`${name}: ${text}`);
  };
  return {
    info(message, fields, level = 0) {
      if (isEnabled(level)) write(`${header("I", name)}${message}${format(fields)}\n`);
    },
    warn(message, fields) {
      writeProblem("W", `${message}${format(fields)}`);
    },
    error(message, error, fields) {
      const cause = error === undefined ? "" : ` err=${value(error)}`;
      writeProblem("E", `${message}${cause}${format(fields)}`);
      if (isEnabled(4) && error instanceof Error && error.stack) write(`${error.stack}\n`);
    },
  };
}
