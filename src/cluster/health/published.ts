// Judges components that run elsewhere, from what they publish through the API.
import type * as coordination from "../../api/gen/coordination/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { holderHealth, secondsSinceRenewal } from "../../api/rules/leases.ts";
import type { ClusterHealth, ComponentHealth } from "../../apiserver/mod.ts";
import type { StoreClient } from "../../client/etcd/store-client.ts";
import { leases, nodes, pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { isError, type Problem, problem } from "../model/problems.ts";
import { nodeProblems } from "./nodes.ts";
import { fromCache } from "./probes.ts";

export interface PublishedObjects {
  /** The Leases of kube-system. */
  systemLeases: readonly coordination.Lease[];
  nodeLeases: readonly coordination.Lease[];
  nodes: readonly core.Node[];
  pods: readonly core.Pod[];
}

/** An API server renews its Lease every 10 seconds, although the Lease lasts an hour. */
const SILENT_SERVER_SECONDS = 40;

const unknown = (name: string, message: string, node = ""): ComponentHealth => ({
  name,
  node,
  healthy: undefined,
  message,
});

const invisible: readonly ComponentHealth[] = [
  unknown("other replicas", "a standby, or an API server that was shut down, holds no Lease"),
  ...["kube-proxy", "kube-dns", "pod network"].map((name) =>
    unknown(name, "it does not publish its health"),
  ),
];

/** One that is silent may have crashed, or been replaced under another host name. */
function apiServerRows(all: readonly coordination.Lease[], now: number): ComponentHealth[] {
  const name = "kube-apiserver";
  return all
    .filter(({ metadata }) => metadata.labels?.["apiserver.kubernetes.io/identity"] === name)
    .map((lease) => {
      const node = lease.metadata.labels?.["kubernetes.io/hostname"] ?? "";
      const age = secondsSinceRenewal(lease, now);
      return age <= SILENT_SERVER_SECONDS
        ? { name, node, healthy: true, message: "" }
        : unknown(name, `it has not renewed its Lease for ${age} s`, node);
    })
    .sort((a, b) => a.node.localeCompare(b.node));
}

function leaderRow(name: string, all: readonly coordination.Lease[], now: number): ComponentHealth {
  const lease = all.find(({ metadata }) => metadata.name === name);
  // An identity is HOST_UUID.
  const [, node = ""] = /^(.*)_/.exec(lease?.spec?.holderIdentity ?? "") ?? [];
  return { name, node, ...holderHealth(lease, now) };
}

function kubeletRows(objects: PublishedObjects, now: number): ComponentHealth[] {
  const byNode = new Map(objects.nodeLeases.map((lease) => [lease.metadata.name, lease]));
  return objects.nodes.map(({ metadata }) => ({
    name: "kubelet",
    node: metadata.name!,
    ...holderHealth(byNode.get(metadata.name), now),
  }));
}

function repairOf({ name, message }: ComponentHealth): string {
  if (name === "etcd" && message.includes("NOSPACE"))
    return "raise --quota-backend-bytes, or run 'etcdctl compact' and 'etcdctl defrag'; then run 'etcdctl alarm disarm'";
  if (name === "etcd" && message.includes("no leader"))
    return "start a majority of the members, or repair the network between their peer URLs";
  return "start it, or see its log on its host";
}

function componentProblem(row: ComponentHealth): Problem {
  const { name, node, message } = row;
  const found = problem("ComponentUnhealthy", node ? `${name} on ${node}` : name, message);
  return { ...found, subject: name, remedy: repairOf(row) };
}

/** @param now in milliseconds since the epoch */
export function judgePublished(
  objects: PublishedObjects,
  etcd: readonly ComponentHealth[],
  now: number,
): ClusterHealth & { problems: Problem[] } {
  const components = [
    ...etcd,
    ...apiServerRows(objects.systemLeases, now),
    leaderRow("kube-controller-manager", objects.systemLeases, now),
    leaderRow("kube-scheduler", objects.systemLeases, now),
    ...kubeletRows(objects, now),
    ...invisible,
  ];
  const problems = [
    ...components.filter(({ healthy }) => healthy === false).map(componentProblem),
    // The usual remedies are commands for a cluster of `up`.
    ...nodeProblems(objects.nodes, objects.pods).map((each) => ({
      ...each,
      remedy: "see 'kubectl describe node', and the logs on that host",
    })),
  ];
  return { ready: !problems.some(isError), components, problems };
}

async function etcdRows(
  store: Pick<StoreClient, "members"> | undefined,
): Promise<ComponentHealth[]> {
  if (!store?.members) return [unknown("etcd", "the API server does not report its members")];
  try {
    const members = await store.members();
    return members
      .map(({ name, id, error, problem: failure = error }) => ({
        name: "etcd",
        node: name || id,
        healthy: failure === undefined,
        message: failure ?? "",
      }))
      .sort((a, b) => a.node.localeCompare(b.node));
  } catch (error) {
    return [{ name: "etcd", node: "", healthy: false, message: (error as Error).message }];
  }
}

/** @param store the API server's, if this runs in its process */
export async function publishedHealth(
  api: ApiTransport,
  store?: Pick<StoreClient, "members">,
): Promise<ClusterHealth & { problems: Problem[] }> {
  // This may wait for a member, so the Leases are read afterwards.
  const etcd = await etcdRows(store);
  const leasesIn = (namespace: string) =>
    api.list<coordination.Lease>({ ...leases, namespace }, fromCache);
  const [system, ofNodes, nodeList, podList] = await Promise.all([
    leasesIn("kube-system"),
    leasesIn("kube-node-lease"),
    api.list<core.Node>(nodes, fromCache),
    api.list<core.Pod>(pods, fromCache),
  ]);
  const objects = {
    systemLeases: system.items,
    nodeLeases: ofNodes.items,
    nodes: nodeList.items,
    pods: podList.items,
  };
  return judgePublished(objects, etcd, Date.now());
}
