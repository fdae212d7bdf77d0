// The interface between a task and the two implementations that it runs on.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { HttpTransport } from "../../src/client/http.ts";
import { loadKubeconfig } from "../../src/client/kubeconfig.ts";
import { serviceAccounts } from "../../src/client/resources.ts";
import { cpuSecondsOf, memoryOf, until } from "../processes.ts";

export interface Cluster {
  kubeconfig: string;
  /** The processes of the control plane, and of a real node's kubelet and runtime. */
  pids: readonly number[];
}

/** kubun or upstream. Everything that a method starts is disposed with `parts`. */
export interface Side {
  title: string;
  /** Fills a directory for KUBEBUILDER_ASSETS. */
  writeAssets(dir: string): Promise<void>;
  /** A control plane with simulated nodes. */
  simulated(parts: AsyncDisposableStack, nodes: number): Promise<Cluster>;
  /** A cluster with a real node that has the busybox image. */
  withNode(parts: AsyncDisposableStack): Promise<Cluster>;
}

/** More is better for a unit that ends in "/s", and less for any other. */
export type Report = (value: number, metric: string, unit: string, aim?: string) => void;

export interface Task {
  name: string;
  rounds: number;
  /** Returns one round for one side, or undefined if the input for the task is missing. */
  prepare(quick: boolean): Promise<((side: Side, report: Report) => Promise<void>) | undefined>;
}

/** Seconds. */
export const TIMEOUT = 900;

export function scratchDirectory(parts: AsyncDisposableStack): string {
  const dir = mkdtempSync(join(tmpdir(), "kubun-bench-tasks-"));
  parts.defer(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/** Resolves with a client once the namespace "default" admits pods. */
export async function connect(
  parts: AsyncDisposableStack,
  kubeconfig: string,
): Promise<HttpTransport> {
  const api = new HttpTransport(await loadKubeconfig(kubeconfig), { userAgent: "bench" });
  parts.defer(() => api.close());
  const account = { ...serviceAccounts, namespace: "default", name: "default" };
  await until(
    "there is no service account",
    120,
    () => api.get(account).catch(() => undefined),
    20,
  );
  return api;
}

export async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await work();
  return (performance.now() - startedAt) / 1000;
}

/** Reports how long some work takes, and what it costs the control plane. Returns the seconds. */
export async function measure(
  { pids }: Cluster,
  report: Report,
  metric: string,
  work: () => Promise<unknown>,
): Promise<number> {
  const before = cpuSecondsOf(pids);
  const seconds = await secondsOf(work);
  report(seconds, metric, "s");
  report(cpuSecondsOf(pids) - before, `${metric}, CPU time`, "s");
  report(memoryOf(pids).pss, `${metric}, memory afterwards`, "MiB");
  return seconds;
}
