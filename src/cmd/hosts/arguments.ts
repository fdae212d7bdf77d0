// What the commands of `kubun hosts` share.
import { type ClusterHost, hostCalled, openHosts } from "../../cluster/hosts/hosts.ts";
import { findCluster } from "../model/find-cluster.ts";
import { UsageError } from "../model/flags.ts";

/** "vm-2,vm-3" as hosts, each once. Throws a UsageError for one that there is not. */
export function hostsOf(list: string, hosts: readonly ClusterHost[]): ClusterHost[] {
  const names = new Set(list.split(",").filter((name) => name !== ""));
  if (names.size === 0) throw new UsageError("a host name is required: 'kubun hosts list' shows them");
  return [...names].map((name) => hostCalled(name, hosts));
}

/** For shells, which complete them. */
export const hostNames = async (): Promise<string[]> => openHosts(await findCluster({})).hosts.map(({ name }) => name);
