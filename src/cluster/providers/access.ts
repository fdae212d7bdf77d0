// How commands reach a cluster: directly, or by running again in its namespaces.

import { UsageError } from "../../api/options/usage-error.ts";
import { hasTooOldNamespaces, TOO_OLD_TO_TAKE_OVER } from "../../migrations/cluster/running.ts";
import { selfCommand } from "../../platform/program.ts";
import { namespaceProblems } from "../health/namespaces.ts";
import {
  canUseNamespaces,
  namespacesExist,
  runInNamespaces,
  stopNamespacedCluster,
} from "../machine/namespaces/namespaces.ts";
import { type ClusterFile, namespacesOf } from "../model/cluster-file.ts";
import { startRemedy } from "../model/remedy.ts";
import { checkMayChange, needsRoot } from "../model/sudo.ts";
import { clusterTitle } from "../model/title.ts";
import { isInClusterNamespaces, isRoot } from "../model/user.ts";
import type { ClusterAccess } from "./provider.ts";

function checkMayEnterHosts(): void {
  if (!isRoot()) throw needsRoot("hosts are network namespaces, which only root can enter");
}

export const directAccess: ClusterAccess = {
  reachesMainProcess: () => true,
  needsNamespaces: () => false,
  delegateDown: async () => false,

  async delegateHostCommand() {
    checkMayEnterHosts();
    return undefined;
  },
};

/** Whether namespaces are recorded. They may be half made, or gone since a reboot. */
const hasRecordedNamespaces = (cluster: ClusterFile | undefined): boolean =>
  namespacesOf(cluster).cgroup !== undefined;

export const namespaceAccess: ClusterAccess = {
  reachesMainProcess: (cluster) =>
    isInClusterNamespaces() || !hasRecordedNamespaces(cluster) || canUseNamespaces(cluster),

  needsNamespaces: (stored, spec) => spec.runtime !== "none" || hasRecordedNamespaces(stored),

  async delegateDown(dir, cluster, { gracePeriod }) {
    if (isInClusterNamespaces()) return false;
    // A rootless cluster that was started without its node runs on the machine.
    if (!hasRecordedNamespaces(cluster) && !cluster.isolateNodes) return false;
    await stopNamespacedCluster(dir, cluster, gracePeriod);
    return true;
  },

  async delegateHostCommand(dir, cluster, args) {
    if (!cluster.rootless) checkMayEnterHosts();
    if (isInClusterNamespaces()) return undefined;
    checkMayChange(cluster);
    const [lost] = namespaceProblems(cluster);
    if (lost) throw new UsageError(`${lost.message}: ${lost.remedy}`);
    if (!namespacesExist(cluster))
      throw new UsageError(
        `${clusterTitle(dir)} is not running; start it with ${startRemedy(dir)}`,
      );
    checkNamespaces(dir, cluster);
    // Ignore Ctrl-C here, so that the child process handles it.
    process.on("SIGINT", () => {});
    return runInNamespaces(dir, cluster, selfCommand(...args));
  },
};

/** @throws UsageError for namespaces that this kubun can neither use nor remove */
export function checkNamespaces(dir: { path: string }, cluster: ClusterFile): void {
  if (hasTooOldNamespaces(cluster))
    throw new UsageError(`${clusterTitle(dir)} ${TOO_OLD_TO_TAKE_OVER}`);
}
