// Discovers the CIDRs and ports of other kubun clusters on this machine from their run directories,
// even if they are only partly started.

import { chmodSync, existsSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { recordedPools } from "../../network/pod-pools.ts";
import { lockTemporaryFile } from "../../platform/file-lock.ts";
import { writeAtomic } from "../../platform/files.ts";
import { type ClusterFile, isRoutedOnMachine } from "../model/cluster-file.ts";
import type { CidrsV6 } from "../model/dual-stack.ts";
import { tryMakeStateDir } from "../model/state-index.ts";
import { isRealRoot } from "../model/user.ts";
import { SHARED_DIR } from "./changes.ts";

export interface ClusterAllocation {
  /** Eight hex digits. */
  id: string;
  dataDir?: string;
  podCidr?: string;
  serviceCidr?: string;
  ipv6?: CidrsV6;
  /** Calico's IPPools, which the node records. */
  pools?: readonly string[];
  /** The API server port, or 0 if not known yet. */
  port?: number;
}

const networksFile = (runDir: string) => join(runDir, "networks.json");

/** Records this cluster's networks for clusters that start later. */
export function writeClusterAllocation(runDir: string, self: ClusterAllocation): void {
  mkdirSync(runDir, { recursive: true, mode: 0o700 });
  writeAtomic(networksFile(runDir), JSON.stringify(self));
}

export function recordClusterAllocation(dataDir: string, cluster: ClusterFile): void {
  const { id, runDir, podCidr, serviceCidr, ipv6, port } = cluster;
  const cidrs = isRoutedOnMachine(cluster) ? { podCidr, serviceCidr, ipv6 } : {};
  writeClusterAllocation(runDir, { id, dataDir, ...cidrs, port });
}

/** False for a stale record, whose data directory and bridge are both gone. */
const stillExists = ({ id, dataDir }: ClusterAllocation) =>
  dataDir === undefined ||
  existsSync(join(dataDir, "cluster.json")) ||
  existsSync(`/proc/sys/net/ipv4/conf/kb-${id}`);

/** Clusters that run here, or crashed and were not taken down. */
export function localClusterAllocations(): ClusterAllocation[] {
  if (!isRealRoot() || !existsSync(`${SHARED_DIR}/`)) return [];
  return readdirSync(SHARED_DIR, { withFileTypes: true })
    .filter((e) => e.isDirectory())
    .map(({ name: id }) => {
      const recordFile = networksFile(join(SHARED_DIR, id));
      if (!existsSync(recordFile)) return { id };
      const record = JSON.parse(readFileSync(recordFile, "utf8")) as ClusterAllocation;
      // Only a cluster that is routed on the machine records its pod CIDR.
      return record.podCidr ? { ...record, pools: recordedPools(join(SHARED_DIR, id)) } : record;
    })
    .filter(stillExists);
}

const LOCK_FILE = "lock";

/** The directory of the lock file. Returns undefined for a user without a home directory. */
function lockedDir(): string | undefined {
  if (!isRealRoot()) return tryMakeStateDir();
  mkdirSync(SHARED_DIR, { recursive: true });
  // Whatever the umask, the owner of a cluster has to reach its run directory.
  chmodSync(SHARED_DIR, 0o755);
  return SHARED_DIR;
}

/**
 * Takes the machine-wide lock on choosing CIDRs and ports, so that two clusters never get the same.
 */
export function lockNetworkAllocation(): Disposable | undefined {
  const dir = lockedDir();
  return dir === undefined ? undefined : lockTemporaryFile(join(dir, LOCK_FILE));
}
