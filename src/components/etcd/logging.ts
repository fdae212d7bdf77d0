// --log-level and --log-outputs.
import { appendFileSync } from "node:fs";
import { setLogWriter, setVerbosity } from "../../platform/log.ts";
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

function outputOf(target: string): Write {
  const stream = streams[target];
  if (stream) return stream;
  const append = (line: string) => appendFileSync(target, line);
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

/** Sends the log where the flags say; throws UsageError. */
export function setUpLog(v: EtcdFlagValues): void {
  const debug = v.debug || v["log-level"] === "debug";
  setVerbosity(debug ? Math.max(DEBUG, v.v) : v.v);
  const outputs = [...new Set(v["log-outputs"])].map(outputOf);
  const shown = shownLevels[debug ? "debug" : v["log-level"]];
  setLogWriter((line) => {
    if (shown.includes(line[0]!)) for (const write of outputs) write(line);
  });
}
