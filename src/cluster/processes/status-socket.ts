// The status socket, on which `status` and `down` reach a running `up`, and `up` its child
// processes. It serves HTTP in the run directory.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { retryNow } from "../../client/retry-now.ts";
import {
  backgroundComponent,
  type Component,
  type ComponentStatus,
} from "../../platform/component.ts";
import { directFetch } from "../../platform/http/direct-fetch.ts";
import { proportionalSetSize } from "../../platform/runtime/memory.ts";
import { serveHttp } from "../../platform/runtime/serve-http.ts";
import { VERSION } from "../../platform/version.ts";
import type { Endpoints } from "../model/endpoints.ts";
import { isError, type Problem, problem } from "../model/problems.ts";

export type { ComponentStatus };

/** What `status` shows in place of the address of a component under leader election. */
export const electionRoles: readonly string[] = ["leader", "standby"];

export interface NodeStatus {
  name: string;
  ready: boolean;
  address: string;
  version: string;
  runtime: string;
  pods: number;
}

/** One of several control plane machines. */
export interface MemberStatus {
  name: string;
  /** The URL of its API server; empty until its join is complete. */
  server: string;
  /** The role of its etcd member. */
  etcd: "leader" | "follower" | "learner" | "external";
  /** The client URL of that member. */
  etcdUrl: string;
  /** Whether that machine responds to this one. */
  healthy: boolean;
  message: string;
}

export interface ClusterStatus extends Endpoints {
  id: string;
  ready: boolean;
  /** Set until `up` has finished; the components are then the steps of the start. */
  starting?: true;
  server: string;
  components: ComponentStatus[];
  nodes: NodeStatus[];
  /** Absent unless control plane machines can join. */
  members?: MemberStatus[];
  problems?: Problem[];
  /** What the command `status` could not test, each with the reason. */
  notTested?: string[] | undefined;
}

export const statusSocketPath = (runDir: string) => join(runDir, "kubun.sock");

/** Like `backgroundComponent`, without a row in `status`. */
export const unlistedComponent = (name: string, stop: () => Promise<void>): Component => ({
  ...backgroundComponent(name, stop),
  childStatuses: async () => [],
});

/** The statuses of the components that this process runs for `node`. */
export function componentStatuses(
  components: readonly Omit<Component, "start" | "stop">[],
  node: string,
): ComponentStatus[] {
  const memory = process.memoryUsage.rss();
  const proportionalMemory = proportionalSetSize(memory);
  return components.map((c) => {
    const why = c.notReady() ?? c.apiProblem?.();
    const { findings = [] } = c;
    const isInProcess = c.externalVersion === undefined;
    return {
      name: c.name,
      node,
      healthy: why === undefined,
      message: why ?? "",
      ...(c.absence && { absence: c.absence }),
      ...(c.cause && { cause: c.cause }),
      ...(c.stoppedNodes?.length && { stoppedNodes: c.stoppedNodes }),
      ...(findings.length > 0 && { findings }),
      ...(c.clusterDns && { clusterDns: c.clusterDns }),
      version: c.externalVersion ?? VERSION,
      address: c.address ?? "",
      pid: isInProcess ? process.pid : 0,
      memory: isInProcess ? memory : 0,
      proportionalMemory: isInProcess ? proportionalMemory : 0,
    };
  });
}

/**
 * Returns the components' statuses in order. A component that supervises other processes
 * contributes their statuses instead.
 */
export async function collectStatuses(
  components: readonly Component[],
  node: string,
): Promise<ComponentStatus[]> {
  await Promise.all(components.map((c) => c.refresh?.()));
  const localStatuses = componentStatuses(components, node);
  return (
    await Promise.all(components.map((c, i) => c.childStatuses?.() ?? localStatuses[i]!))
  ).flat();
}

/**
 * `reconnect` triggers all pending retries `count` times, `interval` ms apart, because a watch may
 * fail again before it relists.
 */
const reconnects = { count: 20, interval: 100 };

/** Resolves once the components are healthy, or after two seconds. */
function reconnect(status: () => unknown): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const run = async () => {
    for (let i = 0; i < reconnects.count; i++) {
      retryNow();
      await delay(reconnects.interval);
      const rows = await status();
      if (Array.isArray(rows) && rows.every((row: ComponentStatus) => row.healthy)) resolve();
    }
  };
  run().then(resolve, resolve);
  return promise;
}

export function serveStatusSocket(
  runDir: string,
  status: () => Promise<ClusterStatus | ComponentStatus[]> | ComponentStatus[],
): { stop(): void } {
  const unix = statusSocketPath(runDir);
  rmSync(unix, { force: true });
  const server = serveHttp({ unix }, async (request) => {
    const { pathname } = new URL(request.url);
    if (pathname === "/reconnect") await reconnect(status);
    if (pathname === "/status" || pathname === "/reconnect") return Response.json(await status());
    return new Response("not found\n", { status: 404 });
  });
  return {
    stop() {
      void server.stop();
      rmSync(unix, { force: true });
    },
  };
}

async function getFromSocket(runDir: string, timeout: number, path = "status"): Promise<unknown> {
  const response = await directFetch(`http://kubun/${path}`, {
    unix: statusSocketPath(runDir),
    signal: AbortSignal.timeout(timeout),
  });
  if (!response.ok) throw new Error(`status: HTTP ${response.status}`);
  return response.json();
}

/** Fetches the cluster's status from the main process. Throws if no process is listening. */
export const fetchStatus = async (runDir: string, timeout = 5000) =>
  (await getFromSocket(runDir, timeout)) as ClusterStatus;

/** The main process's verdict. One that does not respond is a problem too. */
export async function fetchHealth({
  runDir,
  pid,
}: {
  runDir: string;
  pid?: number;
}): Promise<Required<Pick<ClusterStatus, "ready" | "components" | "problems">>> {
  const status = await fetchStatus(runDir, 10_000).catch(() => undefined);
  if (!status || status.starting)
    return { ready: false, components: [], problems: [problem("NotResponding", String(pid))] };
  const { ready, components, problems = [] } = status;
  return { ready: ready && !problems.some(isError), components, problems };
}

/**
 * Fetches the component statuses of a child process. Throws if no process is listening. The timeout
 * allows for a busy machine, and ends before that of the `fetchStatus` that waits for the result.
 */
export const fetchComponents = async (runDir: string, timeout = 4000) =>
  (await getFromSocket(runDir, timeout)) as ComponentStatus[];

/** Like `fetchComponents`, but first notifies the process that the API server is back. */
export const reconnectComponents = async (runDir: string, timeout: number) =>
  (await getFromSocket(runDir, timeout, "reconnect")) as ComponentStatus[];
