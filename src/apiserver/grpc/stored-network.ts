// Flannel and Calico on etcd annotate no Node. If they share the API server's etcd, their keys show
// which network a host has.
import { prefixEnd } from "../../client/etcd/prefix.ts";
import { type StoreClient, StoreError } from "../../client/etcd/store-client.ts";
import type { Pool, StoredHost, StoredNetwork } from "./topology.ts";

const FLANNEL_SUBNETS = "/coreos.com/network/subnets/";
const CALICO = "/calico/resources/v3/projectcalico.org/";

interface Stored<T> {
  value: T;
  revision: number;
}

/** Leaves out what is not JSON, and returns nothing if etcd's auth does not grant the prefix. */
async function readAll<T>(store: StoreClient, prefix: string): Promise<Stored<T>[]> {
  const { kvs } = await store
    .range(new TextEncoder().encode(prefix), { end: prefixEnd(prefix), serializable: true })
    .catch((error: unknown) => {
      if (error instanceof StoreError) return { kvs: [] };
      throw error;
    });
  return kvs.flatMap(({ value, modRevision: revision }) => {
    try {
      return [{ value: { ...JSON.parse(new TextDecoder().decode(value)) } as T, revision }];
    } catch {
      return [];
    }
  });
}

export async function readStoredNetwork(store: StoreClient): Promise<StoredNetwork> {
  const [subnets, nodes, pools] = await Promise.all([
    readAll<{ PublicIP?: string; BackendType?: string }>(store, FLANNEL_SUBNETS),
    readAll<{ spec?: { bgp?: Record<`ipv${4 | 6}Address`, string> } }>(store, `${CALICO}nodes/`),
    readAll<Pool>(store, `${CALICO}ippools/`),
  ]);
  const hosts = [
    ...subnets.map(({ value, revision }) => ({
      revision,
      address: value.PublicIP,
      flannelBackend: String(value.BackendType || "udp"),
    })),
    ...nodes.map(({ value, revision }) => ({
      revision,
      address: String(value.spec?.bgp?.ipv4Address ?? value.spec?.bgp?.ipv6Address).split("/")[0],
    })),
  ];
  // A host's earlier network leaves its key behind, so the last one written counts.
  hosts.sort((a, b) => a.revision - b.revision);
  return {
    hosts: new Map<string | undefined, StoredHost>(hosts.map((host) => [host.address, host])),
    pools: pools.map(({ value }) => value).filter(({ spec }) => spec),
  };
}
