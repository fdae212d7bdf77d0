// Names the machines that a change on this one does not reach.
import { deepEqual } from "../../api/equal.ts";
import { MACHINE_LABEL } from "../../api/rules/node-join.ts";
import { nodes } from "../../client/resources.ts";
import { adminApi, PROBE_TIMEOUT, storedPeers } from "../control-plane/machines/admin.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeHomes, nodeName } from "../model/node-layout.ts";
import { clusterSettings } from "../model/node-settings.ts";
import { type ResolvedSpec, specSettings } from "../model/spec.ts";
import { withSpec } from "../model/spec-values.ts";
import { changedKeys } from "../spec/changes.ts";
import { editedInputs } from "../spec/copies.ts";

/** The nodes of other machines, or why they are not known. */
async function otherNodesOf(dir: DataDir, cluster: ClusterFile): Promise<string[] | Error> {
  const own = nodeHomes(dir, cluster).map(({ index }) => nodeName(cluster, index));
  try {
    using api = adminApi(dir, cluster, [cluster.server!], PROBE_TIMEOUT);
    const { items } = await api.list(nodes, { labelSelector: MACHINE_LABEL });
    return items.map(({ metadata }) => metadata.name!).filter((name) => !own.includes(name));
  } catch (error) {
    return error as Error;
  }
}

async function concernsNodes(
  dir: DataDir,
  stored: ClusterFile,
  spec: ResolvedSpec,
): Promise<boolean> {
  const forNodes = (cluster: ClusterFile): unknown[] => [
    clusterSettings(cluster, undefined, 1),
    cluster.kubeletConfig,
    cluster.proxyConfig,
  ];
  if (!deepEqual(forNodes(stored), forNodes(withSpec(stored, spec)))) return true;
  const { kubeletArgs, proxyArgs } = spec;
  return (await editedInputs({ kubeletArgs, proxyArgs }, dir)).length > 0;
}

/** Call it before the change, while the files still count as edited. */
export async function unreachedMachineNotes(
  dir: DataDir,
  stored: ClusterFile,
  spec: ResolvedSpec,
): Promise<string[]> {
  const notes: string[] = [];
  const peers = readMembership(dir) ? Object.keys(storedPeers(dir)) : [];
  const isShared =
    changedKeys(stored, spec).some((key) => specSettings[key].scope === "cluster") ||
    (await editedInputs(spec, dir)).length > 0;
  if (peers.length > 0 && isShared)
    notes.push(
      `The change does not reach the other control plane machines (${peers.join(", ")}): give the same flags to 'kubun up' on each, one at a time.`,
    );
  // No machine can join a cluster that runs in namespaces of its own.
  if (stored.rootless || stored.isolateNodes || !(await concernsNodes(dir, stored, spec)))
    return notes;
  const others = await otherNodesOf(dir, stored);
  if (others instanceof Error)
    return [
      ...notes,
      `The change does not reach worker machines, which could not be listed: ${others.message}`,
    ];
  const workers = others.filter((name) => !peers.includes(name));
  if (workers.length > 0)
    notes.push(
      `The change does not reach the worker machines (${workers.join(", ")}) until kubun restarts on each: run 'kubun down' there and then 'kubun join --detach', or restart its service.`,
    );
  return notes;
}
