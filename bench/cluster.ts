// Helpers for benchmarks of a whole cluster.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { findProcesses } from "../src/cluster/processes/find.ts";
import { executable } from "../src/testing/executable.ts";
import { memoryOf } from "./processes.ts";

export const root = join(import.meta.dirname, "..");

/** Runs a program that has to succeed; returns what it printed. */
export async function ok(command: string[], env: Record<string, string> = {}): Promise<string> {
  const p = Bun.spawn(command, { env: { ...process.env, ...env }, stdout: "pipe", stderr: "pipe" });
  const [out, err, code] = await Promise.all([
    new Response(p.stdout).text(),
    new Response(p.stderr).text(),
    p.exited,
  ]);
  if (code !== 0) throw new Error(`${command.join(" ")}: exit code ${code}\n${out}${err}`);
  return out;
}

export const kubun = (...args: string[]): Promise<string> => ok([executable, ...args]);

/** The PID of the cluster in a data directory. */
export const pidOf = (data: string): number =>
  JSON.parse(readFileSync(join(data, "cluster.json"), "utf8")).pid;

/** All processes of the cluster in a data directory. */
export const clusterPids = (data: string): number[] =>
  findProcesses((args) => (args.includes(`--data-dir=${data}`) ? {} : undefined)).map(
    ({ process }) => process.pid,
  );

/** The total PSS of the cluster's processes, in MiB. */
export const clusterMiB = (data: string): number => memoryOf(clusterPids(data)).pss;

export const residentMiB = (pid: number): number =>
  Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1024;
