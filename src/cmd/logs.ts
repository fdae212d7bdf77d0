// `kubun logs`: what a cluster's components logged, with kubectl's flags.

import { createReadStream, readdirSync, statSync } from "node:fs";
import { basename } from "node:path";
import { createInterface } from "node:readline";
import { nearest } from "../api/options/nearest.ts";
import { rowTitle } from "../cluster/model/component-names.ts";
import type { DataDir } from "../cluster/model/data-dir.ts";
import { printAll } from "../platform/output.ts";
import { alsoCalled, components } from "./logs/components.ts";
import { type LogRecord, last, merged, records } from "./logs/records.ts";
import { appended } from "./logs/tail.ts";
import { clusterFlags, findCluster } from "./model/find-cluster.ts";
import { bool, command, duration, integer, UsageError } from "./model/flags.ts";
import { exitWithReader } from "./model/reader.ts";

/** A component's logger names, or undefined for all. Throws UsageError for an unknown component. */
function loggersOf(name: string | undefined): readonly string[] | undefined {
  if (name === undefined) return undefined;
  const parts = components[alsoCalled[rowTitle(name)] ?? name];
  if (parts) return parts;
  const suggestion = nearest(name, [...Object.keys(components), ...Object.keys(alsoCalled)]);
  throw new UsageError(
    `no component ${JSON.stringify(name)}; ${suggestion ? `did you mean ${JSON.stringify(suggestion)}?` : `there are ${Object.keys(components).join(", ")}`} (for the logs of pods, use 'kubectl logs')`,
  );
}

function logFiles(dir: DataDir): string[] {
  return readdirSync(dir.file("log"))
    .filter((name) => /\.log(\.1)?$/.test(name))
    .sort()
    .map((name) => dir.file("log", name));
}

export default command({
  name: "logs",
  summary: "Prints the logs of a cluster's components",
  usage: "[COMPONENT]",
  examples: [
    ["kubun logs kubelet -f", "Follow the kubelet's log"],
    ["kubun logs --since 10m", "Print the last ten minutes of all components' logs"],
  ],
  flags: {
    ...clusterFlags,
    follow: { ...bool(false, "keep printing new log lines"), short: "f" },
    tail: integer("N", -1, "number of most recent lines to print; -1 prints all", [-1, Number.MAX_SAFE_INTEGER]),
    since: duration(0, "print only lines newer than this duration, such as 5s, 2m or 3h"),
  },
  // Some rows of `status` have several words.
  maxArguments: 3,
  words: () => Object.keys(components),
  async run(o, words) {
    const parts = loggersOf(words.join(" ") || undefined);
    const files = logFiles((await findCluster(o)).dir);
    const now = new Date();
    const since = o.since > 0 ? now.getTime() - o.since : 0;
    const isWanted = ({ component, time }: LogRecord) => time >= since && (parts === undefined || parts.includes(component));
    // Additional nodes and control planes have separate log files.
    const shown = (file: string, { text }: LogRecord) => {
      const [source] = basename(file).split(".");
      return source === "kubun" ? `${text}\n` : `[${source}] ${text}\n`;
    };
    const offsets = new Map(files.map((file) => [file, statSync(file).size]));
    const logs = files.map(async function* (file) {
      const size = offsets.get(file)!;
      if (size === 0) return;
      const lines = createInterface({ input: createReadStream(file, { end: size - 1 }), crlfDelay: Number.POSITIVE_INFINITY });
      for await (const record of records(lines, now)) if (isWanted(record)) yield { ...record, text: shown(file, record) };
    });
    async function* output(): AsyncGenerator<string> {
      for await (const { text } of last(o.tail, merged(logs))) yield text;
      if (!o.follow) return;
      // Do not follow rotated files: rotation fills them with lines that were already printed.
      for (const file of files) if (file.endsWith(".1")) offsets.delete(file);
      const ended = new AbortController();
      for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => ended.abort());
      for await (const { file, lines } of appended(offsets, ended.signal)) {
        for await (const record of records(from(lines), new Date())) if (isWanted(record)) yield shown(file, record);
      }
    }
    if (o.follow) exitWithReader();
    await printAll(output());
  },
});

async function* from(lines: readonly string[]): AsyncGenerator<string> {
  yield* lines;
}
