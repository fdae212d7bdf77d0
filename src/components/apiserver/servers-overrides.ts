// --etcd-servers-overrides: stores individual resources, such as events, in separate etcd clusters.
import type { Option } from "../../api/options/option.ts";
import { checkEndpoints } from "../../client/etcd/external.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";

/** Servers by "group/resource". */
export type ServersOverrides = ReadonlyMap<string, readonly string[]>;

/**
 * These resources are written in one transaction with their IP and port allocations, so they cannot
 * move.
 */
const notOverridable = ["/services", "networking.k8s.io/ipaddresses"];

export const serversOverrides: Option<ServersOverrides> = {
  placeholder: "LIST",
  fallback: new Map(),
  show: () => "",
  isUnsetIfEmpty: true,
  merge: (before, next) => new Map([...before, ...next]),
  help: 'comma-separated per-resource etcd servers, such as "/events#https://10.0.0.9:2379;https://10.0.0.10:2379"',
  parse(text) {
    const found = new Map<string, readonly string[]>();
    for (const part of text.split(",")) {
      const [, group, resource, servers] = /^([^/#]*)\/([^/#]+)#([^#]+)$/.exec(part) ?? [];
      if (group === undefined || !resource || !servers)
        throw new Error(
          "must be of format: group/resource#servers, where servers are URLs, semicolon separated",
        );
      const name = `${group}/${resource}`;
      if (notOverridable.includes(name))
        throw new Error(
          `${name} must be stored in the same etcd as the ClusterIP and node port allocations`,
        );
      found.set(name, servers.split(";"));
    }
    return found;
  },
};

/** Opens each set of servers once. Throws UsageError for an invalid address. */
export function openOverrides<C extends StoreClient>(
  overrides: ServersOverrides,
  open: (servers: readonly string[]) => C,
): Map<string, C> {
  const clients = new Map<string, C>();
  const byResource = new Map<string, C>();
  for (const [name, servers] of overrides) {
    checkEndpoints(servers, "etcd-servers-overrides");
    const set = [...servers].sort().join();
    const client = clients.getOrInsertComputed(set, () => open(servers));
    byResource.set(name, client);
  }
  return byResource;
}
