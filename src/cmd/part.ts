// The command of a process that `up` starts for a part of a cluster on this
// machine: what it has to know lies in the data directory, and it tells `up` how
// far it is on its output.

import { isUnanswered } from "../client/external-etcd.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir } from "../cluster/model/data-dir.ts";
import { setSubject } from "../cluster/model/remedy.ts";
import { armWatchdog } from "../cluster/processes/watchdog.ts";
import { DetachedProgress } from "../cluster/progress/progress.ts";
import type { ComponentStatus } from "../platform/component.ts";
import { setVerbosity, watchProblems } from "../platform/log.ts";
import { interpretUntilReady, markReady } from "../platform/runtime/jit.ts";
import { startFetch } from "../platform/runtime/start-fetch.ts";
import { command, integer, UsageError, verbosity } from "./model/flags.ts";
import { dataDir } from "./model/shared-flags.ts";

/** What a part is started with. */
export interface PartStart {
  dir: DataDir;
  cluster: ClusterFile;
  /** Which of its kind. */
  index: number;
  args: readonly string[];
  progress: DetachedProgress;
  /** Resolves when it is to end. */
  ended: Promise<void>;
}

/** A part that runs. */
export interface Part {
  /** Where its apiserver is reached, and the file for kubectl, as `up` is told them. */
  server: string;
  kubeconfig?: string;
  /** Its components, which `status` can then name while it does not answer. */
  rows?: ComponentStatus[];
  /** Resolves when it can't go on: it is stopped, and the process fails. */
  broken?: Promise<unknown>;
  stop(): Promise<void>;
}

export interface PartOptions {
  name: string;
  summary: string;
  /** Of the flag --index: its default, what it says, and its least and most. */
  index: [value: number, what: string, range: [number, number]];
  /** Its one argument, if it takes any. */
  argument?: { usage: string; example: string };
  start(start: PartStart): Promise<Part>;
}

export const partCommand = ({ name, summary, index: [value, what, range], argument, start }: PartOptions) =>
  command({
    name,
    summary,
    ...(argument ? { usage: argument.usage, maxArguments: 1 } : {}),
    examples: [
      [
        `kubun ${name}${argument ? ` ${argument.example}` : ""} --data-dir .kubun --index ${value}`,
        "How 'kubun up' starts it; you do not need to run it yourself",
      ],
    ],
    flags: {
      "data-dir": dataDir,
      index: integer("N", value, what, range),
      v: verbosity,
    },
    async run(values, args) {
      setVerbosity(values.v);
      interpretUntilReady();
      await startFetch();
      // A terminal's and `up`'s may both come, and the second must not cut the end short.
      const ended = new Promise<void>((done) => {
        for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => done());
      });
      const progress = new DetachedProgress();
      const unwatch = watchProblems((text) => progress.send({ type: "problem", text }));
      try {
        const dir = new DataDir(values["data-dir"]);
        setSubject(dir);
        const cluster = dir.readActive();
        if (!cluster) throw new UsageError(`no cluster in ${dir.path}`);
        const part = await start({ dir, cluster, index: values.index, args, progress, ended }).finally(unwatch);
        markReady();
        armWatchdog();
        progress.send({ type: "ready", server: part.server, kubeconfig: part.kubeconfig ?? "", rows: part.rows });
        const code = await Promise.race([ended.then(() => 0), part.broken?.then(() => 1) ?? new Promise<never>(() => {})]);
        await part.stop();
        return code;
      } catch (e) {
        const message = e instanceof Error ? e.message : String(e);
        progress.send({ type: "failed", message, usage: e instanceof UsageError, again: isUnanswered(e) });
        throw e;
      }
    },
  });
