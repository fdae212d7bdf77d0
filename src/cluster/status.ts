// What a cluster reports to `status`: the components of every process, the nodes, and its problems.

import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { FirewallReconciler } from "../network/firewall/reconciler.ts";
import type { Component } from "../platform/component.ts";
import type { Certificate } from "./credentials/renewal.ts";
import { rotationProblems } from "./credentials/tokens/published.ts";
import {
  backupProblems,
  incompleteBackupProblems,
  readBackupRecord,
  waitingVolumeProblems,
} from "./health/backups.ts";
import { blockedPortProblems } from "./health/blocked-ports.ts";
import { firewallProblems } from "./health/conflicts.ts";
import {
  certificateFileProblems,
  certificateProblems,
  diskProblems,
  runDirProblems,
  stateProblems,
} from "./health/data-dir.ts";
import { explainFullDisk } from "./health/disk-users.ts";
import { rejectedEditProblems } from "./health/edits.ts";
import { nodeProblems } from "./health/nodes.ts";
import { fromCache } from "./health/probes.ts";
import { repairOf } from "./health/repairs.ts";
import {
  componentProblem,
  findingProblems,
  nodeRows,
  withoutRemovedNodes,
} from "./health/report.ts";
import { missingImageProblems, missingVolumeProblems } from "./health/restored.ts";
import type { ClusterFile } from "./model/cluster-file.ts";
import type { DataDir } from "./model/data-dir.ts";
import type { Distribution } from "./model/distribution.ts";
import { endpointsOf } from "./model/endpoints.ts";
import { nodeHomes } from "./model/node-layout.ts";
import { isError, type Problem, problem } from "./model/problems.ts";
import { serviceProblems } from "./model/service-start.ts";
import {
  type ClusterStatus,
  type ComponentStatus,
  collectStatuses,
  type MemberStatus,
  type NodeStatus,
} from "./processes/status-socket.ts";
import { restartProblems } from "./processes/supervisor.ts";

export interface StatusSources {
  dir: DataDir;
  cluster: ClusterFile;
  distribution: Distribution;
  /** The certificates that this process renews. */
  certificates: readonly Certificate[];
  server: string;
  /** The API, with administrator credentials. */
  api: ApiTransport;
  controlPlane: readonly Component[];
  /** Has a row only while it blocks the cluster's traffic. */
  firewall?: FirewallReconciler | undefined;
  /** Undefined unless control plane machines can join. */
  members: () => Promise<{ members: MemberStatus[]; problems: Problem[] } | undefined>;
  /** Components of other processes. */
  childComponents: () => Promise<ComponentStatus[]>;
}

const coreV1 = (resource: string) => ({ group: "", version: "v1", resource });

/** Compares what the processes report with the cluster's objects. */
async function examine(
  { api, dir, cluster, distribution }: StatusSources,
  reported: Promise<ComponentStatus[]>,
): Promise<{
  components: ComponentStatus[];
  nodes: NodeStatus[];
  volumes: core.PersistentVolume[];
  problems: Problem[];
}> {
  const [{ items: nodes }, { items: pods }, { items: volumes }] = await Promise.all([
    api.list<core.Node>(coreV1("nodes"), fromCache),
    api.list<core.Pod>(coreV1("pods"), fromCache),
    api.list<core.PersistentVolume>(coreV1("persistentvolumes"), fromCache),
  ]);
  const observed = { nodes, pods, components: withoutRemovedNodes(await reported, nodes) };
  const [rotation, { components, problems: ofComponents }] = await Promise.all([
    rotationProblems(api),
    distribution.examineComponents(api, cluster, observed),
  ]);
  const problems = [
    ...nodeProblems(nodes, pods),
    ...rotation,
    ...ofComponents,
    ...missingVolumeProblems(dir, cluster, nodes, volumes),
    ...(cluster.restoredFrom === undefined ? [] : missingImageProblems(dir, pods)),
  ];
  return { components, nodes: nodeRows(nodes, pods), volumes, problems };
}

async function reportedComponents(s: StatusSources): Promise<ComponentStatus[]> {
  const rows = await Promise.all([
    collectStatuses([...s.controlPlane, ...(s.firewall?.isBlocked ? [s.firewall] : [])], ""),
    s.childComponents(),
  ]);
  return rows.flat();
}

function withRepair(component: ComponentStatus, { etcd }: ClusterFile): Problem {
  const found = componentProblem(component);
  return { ...found, remedy: repairOf(component, etcd) ?? found.remedy };
}

function fileProblems({ dir, cluster, server, certificates }: StatusSources): Problem[] {
  const now = Date.now();
  // A worker node's process renews all its certificates together, so it is enough to check the
  // kubelet's serving certificate.
  const kubelets = nodeHomes(dir, cluster).map((home) => join(home.dir, "pki/kubelet-server.pem"));
  return [
    ...stateProblems(dir, { ...cluster, server }, true, now),
    ...runDirProblems(cluster),
    ...backupProblems(cluster, readBackupRecord(dir)),
    ...incompleteBackupProblems(dir),
    ...waitingVolumeProblems(dir),
    ...certificates.flatMap(({ path, expiry }) => certificateProblems(path, expiry, now)),
    ...kubelets.flatMap((path) => certificateFileProblems(path, now)),
  ];
}

/**
 * Collects the cluster's status. `ready` covers components and nodes; `checkRunningCluster` also
 * takes the problems into account.
 */
export async function clusterStatus(s: StatusSources): Promise<ClusterStatus> {
  const reported = reportedComponents(s);
  const [machines, { components, nodes, volumes, problems }] = await Promise.all([
    s.members(),
    // With high availability, these are HTTPS requests, which fail if the control plane is
    // unhealthy. Report that as a problem.
    examine(s, reported).catch(async (error: Error) => ({
      components: await reported,
      nodes: undefined,
      volumes: [],
      problems: [
        problem(
          "ComponentUnhealthy",
          "kube-apiserver",
          `nodes and pods can't be listed: ${error.message}`,
        ),
      ],
    })),
  ]);
  const disks = diskProblems(s.dir).map((found) =>
    found.code === "DiskFull" ? explainFullDisk(found, s, volumes) : found,
  );
  const isFailing = problems.some(isError) || components.some(({ healthy }) => !healthy);
  return {
    id: s.cluster.id,
    ready: components.every((c) => c.healthy) && (nodes?.every((n) => n.ready) ?? false),
    server: s.server,
    ...endpointsOf(s.dir.path, s.cluster),
    components,
    nodes: nodes ?? [],
    members: machines?.members,
    problems: [
      ...(machines?.problems ?? []),
      ...fileProblems(s),
      ...(await Promise.all(disks)),
      ...(await rejectedEditProblems(s.cluster, s.dir)),
      ...components
        .filter((c) => !c.healthy || c.absence === "removed")
        .map((c) => withRepair(c, s.cluster)),
      ...components.flatMap(({ crashLoop }) =>
        crashLoop ? [problem("CrashLoop", crashLoop)] : [],
      ),
      ...restartProblems(s.cluster),
      ...serviceProblems(),
      ...findingProblems(components),
      ...findingProblems([{ node: "this machine", findings: s.firewall?.findings ?? [] }]),
      ...problems,
      ...(await blockedPortProblems({ ...s.cluster, server: s.server })),
      // Only this process may be able to read the firewall.
      ...(isFailing ? await firewallProblems(s.cluster) : []),
    ],
  };
}
