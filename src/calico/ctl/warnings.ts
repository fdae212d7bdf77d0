// What calicoctl warns about: writes that are valid, but are unlikely to do what the user means.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { network } from "../../api/rules/calico-values.ts";
import { contains, formatNetwork, overlaps, parseAddress } from "../../api/rules/ip.ts";
import { StatusError } from "../../api/status.ts";
import { type Collection, collection, nodes, serviceCidrs } from "../../client/resources.ts";
import type { ApiTransport, ListOptions } from "../../client/transport.ts";
import type { BgpPeer } from "../bgp/config/resources.ts";
import { type IpPool, ipReservations } from "../ipam/model/resources.ts";
import { isForLoadBalancers, reservedNetworks } from "../ipam/pools.ts";
import { findSignOfEtcd } from "../model/on-etcd.ts";

const bgpFilters = collection<KubeObject>(
  "projectcalico.org",
  "v3",
  "bgpfilters",
  "BGPFilter",
  "Cluster",
);

/** All nodes use one datastore, so a few of them show which. */
const NODE_SAMPLE = 20;

/** Returns undefined if the datastore lacks the kind, or the user may not list it. */
const tryList = <T>(
  api: ApiTransport,
  kind: Collection<T>,
  options?: ListOptions,
): Promise<readonly T[] | undefined> =>
  api.list<T>(kind, options).then(
    ({ items }) => items,
    (error: unknown) => (error instanceof StatusError ? undefined : Promise.reject(error)),
  );

/** For a command that is about to use the Kubernetes API as the datastore. */
export async function otherDatastoreWarning(cluster: ApiTransport): Promise<string | undefined> {
  const sign = await findSignOfEtcd(
    cluster,
    (await tryList(cluster, nodes, { limit: NODE_SAMPLE })) ?? [],
  );
  return (
    sign &&
    `this command uses the Kubernetes API, but the cluster's Calico runs on etcd (${sign}): set ETCD_ENDPOINTS, or write /etc/calico/calicoctl.cfg`
  );
}

/** Returns a node's addresses, with their prefix lengths where Calico has published them. */
const addressesOf = ({ metadata, status }: coreV1.Node): string[] => [
  ...[4, 6].flatMap((v) => metadata.annotations?.[`projectcalico.org/IPv${v}Address`] ?? []),
  ...(status?.addresses ?? []).flatMap(({ type, address }) =>
    type === "InternalIP" ? address : [],
  ),
];

async function* poolWarnings(api: ApiTransport, pool: IpPool): AsyncIterable<string> {
  const range = network(pool.spec.cidr);
  const subject = `the IPPool ${pool.metadata.name} overlaps`;
  const serviceRanges = (await tryList(api, serviceCidrs))?.flatMap(
    ({ spec }) => spec?.cidrs ?? [],
  );
  const serviceRange = serviceRanges?.find((cidr) => overlaps(range, network(cidr)));
  if (serviceRange) yield `${subject} the Service CIDR ${serviceRange}`;
  const reserved = reservedNetworks((await tryList(api, ipReservations)) ?? []);
  for (const node of (await tryList(api, nodes)) ?? [])
    for (const text of addressesOf(node)) {
      const address = parseAddress(text.split("/")[0]!);
      if (!address || reserved.some((one) => contains(one, address))) continue;
      // LoadBalancer IPs often come from a spare part of the nodes' network.
      if (isForLoadBalancers(pool) ? !contains(range, address) : !overlaps(range, network(text)))
        continue;
      yield `${subject} the network ${formatNetwork(network(text))} of the node ${node.metadata.name}`;
      return;
    }
}

async function* peerWarnings(
  api: ApiTransport,
  { metadata, spec }: BgpPeer,
): AsyncIterable<string> {
  const existing = spec?.filters?.length ? await tryList(api, bgpFilters) : undefined;
  for (const name of spec?.filters ?? [])
    if (existing?.every((filter) => filter.metadata.name !== name))
      yield `the BGPPeer ${metadata?.name} has no session until the BGPFilter ${name} exists`;
}

export async function warningsFor(api: ApiTransport, object: KubeObject): Promise<string[]> {
  if (object.kind === "IPPool") return Array.fromAsync(poolWarnings(api, object as IpPool));
  return object.kind === "BGPPeer" ? Array.fromAsync(peerWarnings(api, object as BgpPeer)) : [];
}
