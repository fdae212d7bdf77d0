// Follows the nodes of `--nodes` to another network, after something else on the machine has taken
// theirs. Policies name these addresses to admit node ports.
import { deepEqual } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { contains, formatAddress, parseAddress, parseNetwork } from "../../api/rules/ip.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { collectionsOf } from "../../calico/model/either-group.ts";
import { type Collection, collection, keyOf, networkPolicies } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";

const calicoKinds = [
  ["networkpolicies", "NetworkPolicy"],
  ["globalnetworkpolicies", "GlobalNetworkPolicy"],
  ["stagednetworkpolicies", "StagedNetworkPolicy"],
  ["stagedglobalnetworkpolicies", "StagedGlobalNetworkPolicy"],
  ["stagedkubernetesnetworkpolicies", "StagedKubernetesNetworkPolicy"],
  ["networksets", "NetworkSet"],
  ["globalnetworksets", "GlobalNetworkSet"],
  ["hostendpoints", "HostEndpoint"],
  ["bgppeers", "BGPPeer"],
] as const;

const kinds: readonly Collection[] = [
  networkPolicies,
  collection(
    "policy.networking.k8s.io",
    "v1alpha2",
    "clusternetworkpolicies",
    "ClusterNetworkPolicy",
    "Cluster",
  ),
  ...calicoKinds.flatMap(([plural, kind]) =>
    collectionsOf(collection<KubeObject>("projectcalico.org", "v3", plural, kind, "Cluster")),
  ),
];

/** Moves the addresses and CIDRs in `from`, at any depth, to the same offset in `to`. */
export function withMovedAddresses(value: unknown, from: string, to: string): unknown {
  const move = (inner: unknown): unknown => withMovedAddresses(inner, from, to);
  if (Array.isArray(value)) return value.map(move);
  if (typeof value === "object" && value !== null)
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, move(inner)]));
  const [, ip = "", suffix = "", bits] = /^([\d.]+)(\/(\d+)|:\d+)?$/.exec(String(value)) ?? [];
  const address = parseAddress(ip);
  const old = parseNetwork(from);
  if (!address || !contains(old, address) || Number(bits ?? 32) < old.prefix) return value;
  return (
    formatAddress({ ...address, value: address.value - old.base + parseNetwork(to).base }) + suffix
  );
}

/** Idempotent. Returns the objects that it changed, as in "NetworkPolicy default/web". */
export async function movePolicies(api: ApiTransport, from: string, to: string): Promise<string[]> {
  const changed: string[] = [];
  for (const kind of kinds) {
    const list = await api.list<KubeObject & { spec?: object }>(kind).catch(ignoreNotFound);
    for (const object of list?.items ?? []) {
      const spec = withMovedAddresses(object.spec, from, to);
      if (deepEqual(spec, object.spec)) continue;
      const { name = "", namespace } = object.metadata;
      const title = `${kind.kind} ${keyOf(object)}`;
      await api
        .update({ ...kind, name, namespace }, { ...object, spec } as KubeObject)
        .catch((cause: Error) => {
          throw new Error(
            `this machine now uses ${from}, the nodes' network, and ${title} could not be moved to ${to} (${cause.message}): remove the machine's route to that network`,
            { cause },
          );
        });
      changed.push(title);
    }
  }
  return changed;
}
