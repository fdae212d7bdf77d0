// etcd's flags for the level, the format and the destinations of its log.
import { appendFileSync } from "node:fs";
import {
  jsonLogLine,
  type LogEntry,
  setLogFormat,
  setLogWriter,
  setVerbosity,
} from "../../platform/log.ts";
import { parseFlagValue } from "../model/flag-errors.ts";
import type { EtcdFlagValues } from "./flags.ts";

/** The klog severity letters that each level shows. */
const shownLevels = {
  debug: "IWE",
  info: "IWE",
  warn: "WE",
  error: "E",
  dpanic: "",
  panic: "",
  fatal: "",
} as const;
const DEBUG = 4;

type Write = (line: string) => void;

const toStderr: Write = (line) => void process.stderr.write(line);
const streams: Record<string, Write> = {
  default: toStderr,
  stderr: toStderr,
  "systemd/journal": toStderr,
  stdout: (line) => void process.stdout.write(line),
};

const MEBIBYTE = 1024 * 1024;
const DAY = 86_400_000;

/** Opens a file that is rotated by etcd's settings, which are those of Go's lumberjack. */
async function rotating(path: string, json: string): Promise<Write> {
  const { LogFile } = await import("../../apiserver/audit/file.ts");
  const limits = parseFlagValue(
    "log-rotation-config-json",
    json,
    () => JSON.parse(json || "{}") ?? {},
  );
  const options = {
    path,
    maxSize: (Number(limits.maxsize) || 100) * MEBIBYTE,
    maxAge: (Number(limits.maxage) || 0) * DAY,
    maxBackups: Number(limits.maxbackups) || 0,
    compress: limits.compress === true,
  };
  const file = parseFlagValue("log-outputs", path, () => new LogFile(options));
  return (line) => file.write(line);
}

async function outputOf(target: string, v: EtcdFlagValues): Promise<Write> {
  const stream = streams[target];
  if (stream) return stream;
  const append: Write = v["enable-log-rotation"]
    ? await rotating(target, v["log-rotation-config-json"])
    : (line) => appendFileSync(target, line);
  parseFlagValue("log-outputs", target, () => append(""));
  return (line) => {
    try {
      append(line);
    } catch (error) {
      // A full disk must not crash the store through its logger.
      toStderr(`${(error as Error).message}: ${line}`);
    }
  };
}

const levelNames = { I: "info", W: "warn", E: "error" } as const;

/** With the keys of etcd's own entries. */
function jsonLine({ severity, name, level, message, fields }: LogEntry): string {
  const levelName = level > 0 ? "debug" : levelNames[severity];
  const ts = new Date().toISOString();
  return jsonLogLine({ level: levelName, ts, caller: name, msg: message }, fields);
}

/** Sends the log where the flags say; throws UsageError. */
export async function setUpLog(v: EtcdFlagValues): Promise<void> {
  const debug = v.debug || v["log-level"] === "debug";
  setVerbosity(debug ? Math.max(DEBUG, v.v) : v.v);
  const outputs = await Promise.all([...new Set(v["log-outputs"])].map((to) => outputOf(to, v)));
  const shown = shownLevels[debug ? "debug" : v["log-level"]];
  if (v["log-format"] === "json") setLogFormat(jsonLine);
  setLogWriter((line, severity) => {
    if (shown.includes(severity)) for (const write of outputs) write(line);
  });
}
