// What the commands of `kubun hosts` share.

import { namespaceProblems } from "../../cluster/health/namespaces.ts";
import { type ClusterHost, findHost, openHosts } from "../../cluster/hosts/hosts.ts";
import { hasOutdatedNamespaces } from "../../cluster/model/cluster-file.ts";
import { remedy, startRemedy } from "../../cluster/model/remedy.ts";
import { checkMayChange, needsRoot } from "../../cluster/model/sudo.ts";
import { clusterTitle } from "../../cluster/model/title.ts";
import { isInClusterNamespaces, isRoot } from "../../cluster/model/user.ts";
import { namespacesExist, runInNamespaces } from "../../cluster/namespaces/namespaces.ts";
import { selfCommand } from "../../platform/program.ts";
import { type ClusterSelector, findCluster } from "../model/find-cluster.ts";
import { UsageError } from "../model/flags.ts";

/** Parses a list such as "vm-2,vm-3", without duplicates. Throws UsageError for an unknown host. */
export function parseHostList(list: string, hosts: readonly ClusterHost[]): ClusterHost[] {
  const names = new Set(list.split(",").filter((name) => name !== ""));
  if (names.size === 0)
    throw new UsageError(`a host name is required: ${remedy("hosts list")} shows them`);
  return [...names].map((name) => findHost(name, hosts));
}

/** Lists the cluster's host names, for shell completion. */
export const hostNames = async (choice: ClusterSelector): Promise<string[]> =>
  openHosts(await findCluster(choice)).hosts.map(({ name }) => name);

/**
 * Returns the cluster and its hosts. For a rootless or isolated cluster, reruns this command in the
 * cluster's namespaces and exits.
 */
export async function findHosts(choice: ClusterSelector): Promise<ReturnType<typeof openHosts>> {
  const found = await findCluster(choice);
  const { dir, cluster } = found;
  if (!isRoot() && !cluster.rootless)
    throw needsRoot("hosts are network namespaces, which only root can enter");
  if ((cluster.isolateNodes || cluster.rootless) && !isInClusterNamespaces()) {
    checkMayChange(cluster);
    const [lost] = namespaceProblems(cluster);
    if (lost) throw new UsageError(`${lost.message}: ${lost.remedy}`);
    if (!namespacesExist(cluster))
      throw new UsageError(
        `${clusterTitle(dir)} is not running; start it with ${startRemedy(dir)}`,
      );
    if (hasOutdatedNamespaces(cluster))
      throw new UsageError(
        `an earlier release started ${clusterTitle(dir)}: ${startRemedy(dir)} restarts it and its pods`,
      );
    // Ignore Ctrl-C here, so that the child process handles it.
    process.on("SIGINT", () => {});
    process.exit(await runInNamespaces(cluster, selfCommand(...process.argv.slice(2))));
  }
  return openHosts(found);
}
