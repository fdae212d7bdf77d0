// Safety checks before a command deletes a machine's cluster data. They protect the other machines'
// etcd quorum and local volume data.
import { join } from "node:path";
import { UsageError } from "../api/options/usage-error.ts";
import { readMembership } from "./control-plane/machines/membership.ts";
import type { ClusterFile } from "./model/cluster-file.ts";
import type { DataDir } from "./model/data-dir.ts";
import { nodeHomes, nodeName } from "./model/node-layout.ts";
import { remedy } from "./model/remedy.ts";
import { tryReadDir } from "./model/state-dir.ts";

/** What the rest of a cluster would lose with one machine. */
export interface DeletionImpact {
  machine: string;
  /** The control plane machines that would still count this machine as a member. */
  peers: readonly string[];
  /** The PersistentVolumes whose data exists only on this machine. */
  volumes: readonly string[];
}

/**
 * Throws UsageError if the deletion would remove a control plane member or volume data.
 *
 * @param advice the remedy to print for each kind of loss. Omit a kind to skip its check.
 */
export function checkDeletion(
  { machine, peers, volumes }: DeletionImpact,
  advice: Partial<Record<"peers" | "volumes", string>>,
): void {
  if (advice.peers && peers.length > 0)
    throw new UsageError(
      `${machine} shares a control plane with ${peers.join(", ")}, and counts toward the quorum: ${advice.peers}`,
    );
  if (advice.volumes && volumes.length > 0)
    throw new UsageError(
      `${machine} holds the data of the PersistentVolumes ${volumes.join(", ")}: ${advice.volumes}`,
    );
}

/** Throws UsageError if scaling down to `nodes` would remove a node that holds volume data. */
export function checkScaleDown(dir: DataDir, cluster: ClusterFile, nodes: number): void {
  for (const home of nodeHomes(dir, cluster).filter(({ index }) => index >= nodes)) {
    const path = join(home.dir, "volumes");
    const loss = {
      machine: `the node ${nodeName(cluster, home.index)}`,
      peers: [],
      volumes: tryReadDir(path),
    };
    checkDeletion(loss, {
      volumes: `before you remove it, delete their claims, or move the data out of ${path}; a volume with the reclaim policy Retain keeps its data when its claim is deleted`,
    });
  }
}

export const leaveAdvice = (dir: DataDir): string => `run ${remedy("leave", dir)} first`;

/** The names of the PersistentVolumes in a data directory. */
export const localVolumes = (dir: DataDir, cluster: ClusterFile): string[] =>
  nodeHomes(dir, cluster).flatMap((home) => tryReadDir(join(home.dir, "volumes")));

/**
 * What deleting a data directory would lose. The last control plane's volumes do not count, since
 * the whole cluster is deleted.
 */
export async function deletionImpactOf(
  dir: DataDir,
  cluster: ClusterFile,
): Promise<DeletionImpact> {
  const { peers, isLast } = readMembership(dir)
    ? await (await import("./join/control-plane-leave.ts")).membershipStatus(dir, cluster)
    : { peers: [], isLast: !cluster.worker && !cluster.joinedControlPlane };
  return {
    machine: nodeName(cluster, 0),
    peers,
    volumes: isLast ? [] : localVolumes(dir, cluster),
  };
}

export const removeMachineAdvice = (cluster: ClusterFile): string =>
  `run 'kubun machines remove ${nodeName(cluster, 0)}' on a control plane machine`;

/** Describes the target of a command that stops or deletes it. */
export function describeTarget({ path }: DataDir, cluster: ClusterFile): string {
  if (cluster.worker)
    return `the node ${cluster.nodeName} of the cluster at ${cluster.server}, in ${path}`;
  return `the cluster ${cluster.name ?? `in ${path}`}`;
}
