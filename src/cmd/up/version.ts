// Which Kubernetes version an `up` starts.
import { UsageError } from "../../api/options/usage-error.ts";
import { type KubernetesVersion, LATEST_VERSION, minorOf } from "../../api/version.ts";
import { readMembership } from "../../cluster/control-plane/machines/membership.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { type DataDir, isRunning } from "../../cluster/model/data-dir.ts";
import { checkUpgrade, type PeerVersions, versionOf, versionToFollow } from "../../cluster/model/upgrade.ts";
import { isSupervised } from "../../cluster/processes/supervisor.ts";

const peersOf = async (dir: DataDir, cluster: ClusterFile): Promise<PeerVersions> =>
  readMembership(dir) ? (await import("../../cluster/control-plane/machines/peer-versions.ts")).peerVersions(dir, cluster) : new Map();

/**
 * The version that an existing cluster is upgraded to by this start, if any: the one asked for, or that of the
 * cluster's other control plane machines. Throws a UsageError for an upgrade that is not possible.
 */
export async function upgradeOf(
  dir: DataDir,
  stored: ClusterFile,
  asked: KubernetesVersion | undefined,
): Promise<KubernetesVersion | undefined> {
  const own = versionOf(stored);
  if (asked === own) return undefined;
  if (!asked) return isRunning(stored) ? undefined : versionToFollow(own, await peersOf(dir, stored));
  checkUpgrade(own, asked, await peersOf(dir, stored));
  if (isRunning(stored) && !isSupervised(stored))
    throw new UsageError(
      `--kubernetes-version ${asked}: the cluster runs in the foreground or as a service: for a service, pass the flag to 'kubun install'; otherwise run 'kill ${stored.pid}' first, which leaves pods running`,
    );
  return asked;
}

/** For a cluster whose version nobody chose. */
export const versionHint = (cluster: ClusterFile): string =>
  !cluster.kubernetesVersion && minorOf(versionOf(cluster)) < minorOf(LATEST_VERSION)
    ? `This is Kubernetes ${versionOf(cluster)}; --kubernetes-version selects a newer one.\n`
    : "";
