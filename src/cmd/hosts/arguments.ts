// What the commands of `kubun hosts` share.
import { type ClusterHost, hostCalled, openHosts } from "../../cluster/hosts/hosts.ts";
import { remedy } from "../../cluster/model/remedy.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import { isRoot } from "../../cluster/model/user.ts";
import { type ClusterChoice, findCluster } from "../model/find-cluster.ts";
import { UsageError } from "../model/flags.ts";

/** Parses a list such as "vm-2,vm-3", without duplicates. Throws UsageError for an unknown host. */
export function hostsOf(list: string, hosts: readonly ClusterHost[]): ClusterHost[] {
  const names = new Set(list.split(",").filter((name) => name !== ""));
  if (names.size === 0) throw new UsageError(`a host name is required: ${remedy("hosts list")} shows them`);
  return [...names].map((name) => hostCalled(name, hosts));
}

/** Lists the cluster's host names, for shell completion. */
export const hostNames = async (choice: ClusterChoice): Promise<string[]> =>
  openHosts(await findCluster(choice)).hosts.map(({ name }) => name);

export async function findHosts(choice: ClusterChoice): Promise<ReturnType<typeof openHosts>> {
  const found = await findCluster(choice);
  if (!isRoot()) throw needsRoot("hosts are network namespaces, which only root can enter");
  return openHosts(found);
}
