// Stops a control plane machine once a newer generation of its cluster has taken the place of one
// of its peers. This prevents split brain: after a restore or a recovery, the old machines would
// keep running with the same CA and nodes.

import { UsageError } from "../../../api/options/usage-error.ts";
import { clusterGenerationOf } from "../../../api/rules/generation.ts";
import type { Component } from "../../../platform/component.ts";
import { readText } from "../../../platform/files.ts";
import { HttpClient } from "../../../platform/http/client.ts";
import { logger } from "../../../platform/log.ts";
import { pollUntil } from "../../../platform/time/wait.ts";
import { tlsTrustOptions } from "../../../platform/tls-trust.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import type { DataDir } from "../../model/data-dir.ts";
import { problem } from "../../model/problems.ts";
import { unlistedComponent } from "../../processes/status-socket.ts";
import { adminApi, knownServers, PROBE_TIMEOUT, storedPeers } from "./admin.ts";
import { readMembership, writeMembership } from "./membership.ts";
import { readMachineRecords } from "./records.ts";

const log = logger("kubun");

/**
 * Both the check interval and the timeout for a peer's response, in milliseconds. A peer that is
 * down delays startup by this long.
 */
const INTERVAL = 2000;

/**
 * Gets a server's cluster generation from /version, which needs no credentials or quorum. Rejects
 * if `ca` did not sign its certificate.
 */
export async function fetchGeneration(
  server: string,
  ca: string,
  timeout = PROBE_TIMEOUT,
  http = new HttpClient({ keepAlive: false }),
): Promise<number> {
  const tls = { ...tlsTrustOptions(ca), serverName: "kubernetes.default.svc" };
  const response = await http.fetch(`${server}/version`, {
    tls,
    signal: AbortSignal.timeout(timeout),
  });
  await response.arrayBuffer();
  return clusterGenerationOf(response);
}

/**
 * The URL of an API server whose generation has replaced this machine's. Only known peers are
 * checked, so a restored copy that runs at any other address does not fence the original cluster.
 */
export async function findSuccessor(
  dir: DataDir,
  cluster: ClusterFile,
  http?: HttpClient,
): Promise<string | undefined> {
  const { supersededBy } = readMembership(dir) ?? {};
  const peers = Object.values(storedPeers(dir));
  if (supersededBy || peers.length === 0) return supersededBy;
  const ca = readText(dir.file("pki/ca.crt"));
  if (!ca) return undefined;
  const generations = await Promise.all(
    peers.map((server) => fetchGeneration(server, ca, INTERVAL, http).catch(() => 0)),
  );
  const newer = peers.filter((_, i) => generations[i]! > (cluster.generation ?? 0));
  if (newer.length === 0) return undefined;
  // Ignore a newer server that is no longer in the cluster's machine records: it may have been
  // removed while this machine was down.
  using api = adminApi(dir, cluster, knownServers(dir, cluster), PROBE_TIMEOUT);
  const records = await readMachineRecords(api).catch(() => undefined);
  return newer.find(
    (server) => records?.values().some((record) => record.server === server) ?? true,
  );
}

/** Records the successor, so that this machine stays fenced while the successor is down. */
async function recordSuccessor(
  dir: DataDir,
  cluster: ClusterFile,
  http?: HttpClient,
): Promise<string | undefined> {
  let supersededBy: string | undefined;
  try {
    supersededBy = await findSuccessor(dir, cluster, http);
    if (supersededBy) writeMembership(dir, { ...readMembership(dir)!, supersededBy });
  } catch (error) {
    log.warn("Failed to check or record the cluster's generation", { err: error });
  }
  return supersededBy;
}

/** Throws a UsageError that lists the remedies if this machine is superseded. */
export async function checkNotSuperseded(dir: DataDir, cluster: ClusterFile): Promise<void> {
  const successor = await recordSuccessor(dir, cluster);
  if (!successor) return;
  const { message, remedy } = problem("Superseded", successor);
  throw new UsageError(`${message}: ${remedy}`);
}

async function stopOnceSuperseded(
  dir: DataDir,
  cluster: ClusterFile,
  signal: AbortSignal,
): Promise<void> {
  using http = new HttpClient();
  const server = await pollUntil(() => recordSuccessor(dir, cluster, http), {
    interval: INTERVAL,
    signal,
  });
  if (!server) return;
  log.warn("A newer generation of the cluster has replaced this one; stopping", { server });
  // SIGTERM stops the process as for an upgrade: it is not restarted, and containers keep running.
  process.kill(process.pid, "SIGTERM");
}

/**
 * The fence's `start` throws UsageError if this machine is superseded, and ends its process if that
 * happens later. It is idempotent.
 */
export function createFence(dir: DataDir, cluster: ClusterFile): Component {
  const stopped = new AbortController();
  let watching: Promise<void> | undefined;
  return {
    ...unlistedComponent("fence", async () => stopped.abort()),
    async start() {
      if (watching) return;
      await checkNotSuperseded(dir, cluster);
      watching = stopOnceSuperseded(dir, cluster, stopped.signal);
    },
  };
}
