// Lists this machine's clusters: named clusters, clusters in the index, and root's running clusters.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { realPath } from "../../platform/real-path.ts";
import { type ClusterAllocation, localClusterAllocations } from "../machine/neighbours.ts";
import { type ClusterFile, isRoutedOnMachine } from "../model/cluster-file.ts";
import { isRunning, rootRunDirOf } from "../model/data-dir.ts";
import { storedCluster } from "../model/remedy.ts";
import {
  type IndexEntry,
  namedClusterDir,
  readIndex,
  StateSubdir,
  SYSTEM_STATE_DIR,
  stateDirs,
  tryReadDir,
} from "../model/state-dir.ts";
import { addToIndex, removeFromIndex } from "../model/state-index.ts";
import { isDeleted } from "./missing.ts";

/** The data directory of the cluster that `kubun install` creates. */
export const INSTALLED_CLUSTER = `${SYSTEM_STATE_DIR}/cluster`;

export interface KnownCluster {
  /** The cluster's data directory. */
  path: string;
  name?: string;
  id?: string;
  /**
   * "orphaned": its data directory was deleted or moved while it ran, and it has not been stopped
   * since. "missing": it is stopped, and its data directory is absent but may come back. "unknown":
   * this user may not read it, or its cluster.json is damaged.
   */
  state: "running" | "stopped" | "deleting" | "orphaned" | "missing" | "unknown";
  /** The content of cluster.json. Absent if the state is "missing" or "unknown". */
  cluster?: ClusterFile;
  /** Set if the state is "missing". */
  missing?: IndexEntry;
}

/** Whether the directory exists but this user cannot read it. */
const isUnreadableDir = (path: string): boolean => existsSync(path) && !existsSync(`${path}/.`);

function stateOf(cluster: ClusterFile): KnownCluster["state"] {
  if (cluster.operation?.kind === "delete") return "deleting";
  return isRunning(cluster) ? "running" : "stopped";
}

function atPath(path: string, name?: string): KnownCluster[] {
  const cluster = storedCluster({ path });
  if (cluster)
    return [
      {
        path,
        name: name ?? cluster.name,
        id: cluster.id,
        state: stateOf(cluster),
        cluster,
      },
    ];
  return existsSync(join(path, "cluster.json")) || isUnreadableDir(path)
    ? [{ path, name, state: "unknown" }]
    : [];
}

const namedClusters = (): KnownCluster[] =>
  stateDirs().flatMap((state) =>
    tryReadDir(join(state, StateSubdir.named)).flatMap((name) =>
      atPath(realPath(namedClusterDir(name, state)), name),
    ),
  );

const orphan = (path: string, cluster: ClusterFile): KnownCluster => ({
  path,
  name: cluster.name,
  id: cluster.id,
  state: "orphaned",
  cluster,
});

function fromIndexEntry(entry: IndexEntry): KnownCluster[] {
  const { id, name, path, runDir } = entry;
  const [found] = atPath(path);
  if (found && (found.id ?? id) === id) return [{ ...found, id }];
  const copy = storedCluster({ path: runDir });
  if (copy?.pid !== undefined) return [orphan(path, copy)];
  if (!isDeleted(entry))
    // A cluster that is hidden behind another is not listed, or commands would act on that one.
    return found ? [] : [{ path, name, id, state: "missing", missing: entry }];
  // The cluster's next start adds it to the index again, with its new path.
  if (!existsSync(runDir)) removeFromIndex(id);
  if (!found?.cluster || name === undefined || found.name !== name) return [];
  // An earlier cluster of this name is back, as from a CI cache. The name must lead to it.
  addToIndex({ ...found.cluster, path });
  return [found];
}

/**
 * Finds root's running and crashed clusters by their run directories.
 */
function fromRunDirectories(): KnownCluster[] {
  return localClusterAllocations().flatMap(({ id, dataDir }) => {
    if (dataDir === undefined) return [];
    const [found] = atPath(dataDir);
    // A local cluster is found only by its directory or its kubeconfig.
    if (found && (found.id ?? id) === id)
      return found.cluster?.hasSeparateComponents ? [] : [found];
    const copy = storedCluster({ path: rootRunDirOf(id) });
    return copy ? [orphan(dataDir, copy)] : [];
  });
}

/**
 * The clusters that have lost this data directory. That includes those that no index has: their
 * components were started one by one, or their KUBUN_HOME was deleted too.
 */
export const orphansAt = (path: string): KnownCluster[] =>
  [...knownClusters(), ...fromRunDirectories()].filter(
    (found) => found.path === path && found.state === "orphaned",
  );

/** Lists the clusters of this machine. If KUBUN_HOME is set, lists only those of that directory. */
export function knownClusters(): KnownCluster[] {
  const unindexed = process.env.KUBUN_HOME
    ? []
    : [...atPath(realPath(INSTALLED_CLUSTER)), ...fromRunDirectories()];
  const all = [...namedClusters(), ...readIndex().flatMap(fromIndexEntry), ...unindexed];
  const isSame = (a: KnownCluster, b: KnownCluster) =>
    a.id && b.id ? a.id === b.id : a.path === b.path;
  return all.filter((c, i) => all.findIndex((other) => isSame(c, other)) === i);
}

/**
 * Returns the clusters whose CIDRs and port a new one must avoid even if they are stopped, so that
 * all can run later.
 */
export function clustersToAvoid(): ClusterAllocation[] {
  return knownClusters().flatMap(({ path, cluster }) => {
    if (!cluster) return [];
    const { id, port, podCidr, serviceCidr } = cluster;
    return [
      { id, dataDir: path, port, ...(isRoutedOnMachine(cluster) ? { podCidr, serviceCidr } : {}) },
    ];
  });
}
