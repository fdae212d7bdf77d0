// `kubun logs`: what a cluster's components logged, with kubectl's flags.

import { existsSync, readdirSync } from "node:fs";
import { basename } from "node:path";
import { closestMatch } from "../../api/options/nearest.ts";
import { componentAliases, loggersByComponent, loggersOf } from "../../cluster/logs/components.ts";
import { readLogs } from "../../cluster/logs/read.ts";
import type { LogRecord } from "../../cluster/logs/records.ts";
import type { DataDir } from "../../cluster/model/data-dir.ts";
import { printAll } from "../../platform/output.ts";
import { clusterFlags, findCluster } from "../model/find-cluster.ts";
import { bool, command, duration, integer, UsageError } from "../model/flags.ts";
import { exitWhenStdoutCloses } from "../model/reader.ts";

/** A component's logger names. Throws UsageError for an unknown component. */
function knownLoggersOf(name: string): readonly string[] {
  const loggers = loggersOf(name);
  if (loggers) return loggers;
  const suggestion = closestMatch(name, [
    ...Object.keys(loggersByComponent),
    ...Object.keys(componentAliases),
  ]);
  throw new UsageError(
    `no component ${JSON.stringify(name)}; ${suggestion ? `did you mean ${JSON.stringify(suggestion)}?` : `there are ${Object.keys(loggersByComponent).join(", ")}`} (for the logs of pods, use 'kubectl logs')`,
  );
}

function logFiles(dir: DataDir): string[] {
  if (!existsSync(dir.file("log")))
    throw new Error(
      `there are no logs, because ${dir.file("log")} does not exist; the next start creates it`,
    );
  return readdirSync(dir.file("log"))
    .filter((name) => /\.log(\.1)?$/.test(name))
    .sort()
    .map((name) => dir.file("log", name));
}

export default command({
  name: "logs",
  usage: "[COMPONENT]",
  examples: [
    ["kubun logs kubelet -f", "Follow the kubelet's log"],
    ["kubun logs --since 10m", "Print the last ten minutes of all components' logs"],
  ],
  flags: {
    ...clusterFlags,
    follow: { ...bool(false, "keep printing new log lines"), short: "f" },
    tail: integer("N", -1, "number of most recent lines to print; -1 prints all", [
      -1,
      Number.MAX_SAFE_INTEGER,
    ]),
    since: duration(0, "print only lines newer than this duration, such as 5s, 2m or 3h"),
  },
  // A component name, as `kubun status` shows it, can have up to three words.
  maxArguments: 3,
  validArgs: () => Object.keys(loggersByComponent),
  async run(o, words) {
    const loggers = words.length > 0 ? knownLoggersOf(words.join(" ")) : undefined;
    const files = logFiles((await findCluster(o)).dir);
    const since = o.since > 0 ? Date.now() - o.since : 0;
    await printAll(
      readLogs(files, {
        loggers,
        since,
        tail: o.tail,
        followUntil: o.follow ? interruption() : undefined,
        format,
      }),
    );
  },
});

/**
 * Additional nodes and control planes have separate log files, so their lines are prefixed with the
 * file name, as in "[node2]".
 */
function format({ text }: LogRecord, file: string): string {
  const [source] = basename(file).split(".");
  return source === "kubun" ? `${text}\n` : `[${source}] ${text}\n`;
}

function interruption(): AbortSignal {
  exitWhenStdoutCloses();
  const interrupted = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.once(signal, () => interrupted.abort());
  return interrupted.signal;
}
