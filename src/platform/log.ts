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

export type Severity = "I" | "W" | "E";

export interface LogEntry {
  readonly severity: Severity;
  /** The logger's name. */
  readonly name: string;
  /** The verbosity from which the entry is logged. */
  readonly level: number;
  readonly message: string;
  /** An error is the field `err`. */
  readonly fields: Fields | undefined;
}

interface LogSettings {
  verbosity: number;
  write(line: string, severity: Severity): void;
  /** Replaces klog's text format. Returns a line with its newline. */
  format?: ((entry: LogEntry) => string) | undefined;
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

let verbosityByPattern: readonly (readonly [RegExp, number])[] = [];

/** Raises the verbosity of loggers by their names. The first pattern that matches counts. */
export function setVerbosityByPattern(patterns: typeof verbosityByPattern): void {
  verbosityByPattern = patterns;
}

const matchesPattern = (name: string, level: number): boolean =>
  verbosityByPattern.length > 0 &&
  level <= (verbosityByPattern.find(([pattern]) => pattern.test(name))?.[1] ?? 0);

/** Sends the lines of the loggers of this name to a second writer too. */
export function copyLog(name: string, write: Write): Disposable {
  copyByName.set(name, write);
  return {
    [Symbol.dispose]: () => void (copyByName.get(name) === write && copyByName.delete(name)),
  };
}

/** Redirects log lines, and returns a function that restores the previous writer. */
export function setLogWriter(next: LogSettings["write"]): () => void {
  const before = processSettings.write;
  processSettings.write = next;
  return () => {
    processSettings.write = before;
  };
}

/** Undefined restores klog's text format. */
export function setLogFormat(format: LogSettings["format"]): void {
  processSettings.format = format;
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
    level <= settingsOf(name).verbosity ||
    level <= (verbosityByName.get(name) ?? 0) ||
    matchesPattern(name, level);
  const write = (entry: LogEntry): void => {
    const { severity, message, fields } = entry;
    const settings = settingsOf(name);
    const text = message + format(fields);
    const line = settings.format?.(entry) ?? `${header(severity, name)}${text}\n`;
    settings.write(line, severity);
    (copyTo ?? copyByName.get(name))?.(line);
    if (severity !== "I") for (const listener of problemListeners) listener(`${name}: ${text}`);
  };
  return {
    info(message, fields, level = 0) {
      if (isEnabled(level)) write({ severity: "I", name, level, message, fields });
    },
    warn(message, fields) {
      write({ severity: "W", name, level: 0, message, fields });
    },
    error(message, error, fields) {
      const withCause = error === undefined ? fields : { err: error, ...fields };
      write({ severity: "E", name, level: 0, message, fields: withCause });
      const settings = settingsOf(name);
      const stack = isEnabled(4) && !settings.format && stackOf(error);
      if (!stack) return;
      settings.write(`${stack}\n`, "E");
      (copyTo ?? copyByName.get(name))?.(`${stack}\n`);
    },
  };
}

/** One line of JSON, for a structured format. `header` comes first, and no field replaces it. */
export function jsonLogLine(header: Fields, fields: Fields = {}): string {
  const values = Object.entries(fields).map(([key, v]) => [
    key,
    v instanceof Error ? v.message : v,
  ]);
  return `${stringifyJson({ ...header, ...Object.fromEntries(values), ...header })}\n`;
}
