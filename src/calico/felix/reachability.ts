// Loads a cluster's pods and policies for reach.ts.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { protocols } from "../../api/rules/calico-values.ts";
import {
  type BlockedPort,
  type Connection,
  type PodName,
  type Reachability,
  withoutVerdict,
} from "../../api/rules/connection.ts";
import { formatAddress, parseAddress } from "../../api/rules/ip.ts";
import { findFirewallDoubt } from "../../api/rules/node-firewall.ts";
import { badRequest, isForbidden, isNotFound, StatusError } from "../../api/status.ts";
import {
  type Collection,
  collection,
  cronJobs,
  daemonSets,
  deployments,
  endpointSlices,
  jobs,
  namespaces,
  networkPolicies,
  nodes,
  pods,
  serviceAccounts,
  services,
  statefulSets,
} from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { isLoopback } from "../../network/model/ports.ts";
import { collectionsOf, withUnpackedMetadata } from "../model/either-group.ts";
import { runsCalicoOnEtcd } from "../model/on-etcd.ts";
import type { ClusterNetworkPolicy } from "../resources/cluster-policy.ts";
import { GROUP, VERSION } from "../resources/policies.ts";
import { findBlindSpot, findUnenforcedDenial } from "./blind-spots.ts";
import { findBlockedPorts } from "./blocked-ports.ts";
import { clusterDnsBackends } from "./cluster-dns.ts";
import type { CalicoNetworkSet, CalicoPolicy, CalicoTier } from "./convert/calico.ts";
import { podAddresses } from "./convert/kubernetes.ts";
import { destinationsOf, findDeadEnd, nodeAt } from "./destinations.ts";
import { evaluateReachability, type PolicyObjects, type ReachQuery } from "./reach.ts";

function portOf({ port, protocol }: Connection, pod: coreV1.Pod | undefined): number {
  if (/^\d+$/.test(port) && Number(port) >= 1 && Number(port) <= 65_535) return Number(port);
  const named = pod?.spec.containers
    .flatMap((c) => c.ports ?? [])
    .find((p) => p.name === port && (p.protocol ?? "TCP") === protocol);
  if (named) return named.containerPort;
  const hint = pod
    ? `, and no container of ${pod.metadata.name} has a ${protocol} port with that name`
    : "";
  throw badRequest(`${JSON.stringify(port)} is not a port number${hint}`);
}

async function policiesOf(api: ApiTransport): Promise<PolicyObjects> {
  const list = async <T extends KubeObject>(of: Collection<T>) => (await api.list<T>(of)).items;
  /** Returns nothing if the CRD does not exist. */
  const listCustom = async <T extends KubeObject>(
    plural: string,
    group = GROUP,
    version = VERSION,
  ): Promise<T[]> => {
    for (const of of collectionsOf(collection<T>(group, version, plural, "", "Cluster"))) {
      try {
        return (await list(of)).map(withUnpackedMetadata);
      } catch (error) {
        if (!isNotFound(error)) throw error;
      }
    }
    return [];
  };
  const [
    all,
    accounts,
    slices,
    kubernetesPolicies,
    local,
    global,
    tiers,
    sets,
    globalSets,
    clusterPolicies,
  ] = await Promise.all([
    list(namespaces),
    list(serviceAccounts),
    list(endpointSlices),
    list(networkPolicies),
    listCustom<CalicoPolicy>("networkpolicies"),
    listCustom<CalicoPolicy>("globalnetworkpolicies"),
    listCustom<CalicoTier>("tiers"),
    listCustom<CalicoNetworkSet>("networksets"),
    listCustom<CalicoNetworkSet>("globalnetworksets"),
    listCustom<ClusterNetworkPolicy>(
      "clusternetworkpolicies",
      "policy.networking.k8s.io",
      "v1alpha2",
    ),
  ]);
  return {
    namespaces: all,
    serviceAccounts: accounts,
    endpointSlices: slices,
    networkPolicies: kubernetesPolicies,
    policies: [...local, ...global],
    clusterPolicies,
    tiers,
    networkSets: [...sets, ...globalSets],
  };
}

/** Undefined if the user may not list them. */
const nodesOf = (api: ApiTransport): Promise<readonly coreV1.Node[] | undefined> =>
  api.list<coreV1.Node>(nodes, { resourceVersion: "0" }).then(
    ({ items }) => items,
    (error: unknown) => {
      if (isForbidden(error)) return undefined;
      throw error;
    },
  );

/** A machine's own firewall can only add a denial, and does not see the machine's own connections. */
function behindFirewall(
  result: Reachability,
  { from, port }: ReachQuery,
  ip: string | undefined,
  protocol: string,
  all: readonly coreV1.Node[],
): Reachability {
  if (!result.allowed || !ip) return result;
  const others = all.filter(
    (n) => !from.spec.hostNetwork || n.metadata.name !== from.spec.nodeName,
  );
  return withoutVerdict(result, findFirewallDoubt(others, ip, protocol.toLowerCase(), port));
}

/** @param protocol the name of the query's protocol */
async function evaluateAddress(
  api: ApiTransport,
  query: ReachQuery & { to: string },
  protocol: string,
  objects: PolicyObjects & { nodes: readonly coreV1.Node[] | undefined },
  isOwnAddress: boolean,
): Promise<Reachability & { isDeadEnd?: true }> {
  const [podList, serviceList] = await Promise.all([
    api.list<coreV1.Pod>(pods),
    api.list<coreV1.Service>(services),
  ]);
  const known = { ...objects, pods: podList.items, services: serviceList.items };
  const { nodeName: node, hostNetwork } = query.from.spec;
  const sources = hostNetwork ? [] : podAddresses(query.from);
  const dialed = { address: query.to, protocol, port: query.port, node, sources };
  const cluster = { ...known, nodes: objects.nodes ?? [] };
  const destinations = destinationsOf(dialed, cluster);
  const hostBackends = clusterDnsBackends(known);
  const results = destinations.map((destination) =>
    evaluateReachability({ ...query, ...destination }, { ...objects, hostBackends }),
  );
  const deadEnd = findDeadEnd(dialed, cluster);
  if (deadEnd)
    return { allowed: false, egress: results[0]!.egress, ingress: deadEnd, isDeadEnd: true };
  // Any of a Service's endpoints may get the connection.
  const refusals = results.filter(({ allowed }) => !allowed);
  const result = refusals.find(({ unknown }) => !unknown) ?? refusals[0] ?? results[0]!;
  const isUnlisted = isOwnAddress && !nodeAt(objects.nodes ?? [], query.to);
  const doubt = objects.nodes
    ? isUnlisted &&
      "no Node lists this address of this machine; ask for the INTERNAL-IP that 'kubectl get nodes -o wide' shows"
    : "the user may not list the nodes";
  const mayBeNodePort =
    doubt &&
    destinations[0]!.to === query.to &&
    known.services.some(({ spec }) => spec.ports?.some(({ nodePort }) => nodePort === query.port));
  if (mayBeNodePort) return withoutVerdict(result, `this may be a node port, and ${doubt}`);
  const isDirect = destinations[0]!.to === query.to && destinations[0]!.port === query.port;
  if (!isDirect) return result;
  const isOutside = !isOwnAddress && !nodeAt(cluster.nodes, query.to);
  const note = isLoopback(query.to)
    ? !hostNetwork && "this is the pod's own loopback, and not the machine's"
    : isOutside && "firewalls on the way are not checked";
  const noted =
    note && result.allowed ? { ...result, ingress: `${result.ingress}; ${note}` } : result;
  return behindFirewall(noted, query, query.to, protocol, cluster.nodes);
}

/**
 * @param isOwnAddress whether the destination is an address of this machine, which may be a node
 * @throws {StatusError} for a missing pod or port, or if the user may not read the policies
 */
export async function reachability(
  api: ApiTransport,
  connection: Connection,
  isOwnAddress = false,
): Promise<Reachability> {
  const find = ({ namespace, name }: PodName): Promise<coreV1.Pod> =>
    api.get<coreV1.Pod>({ ...pods, namespace, name }).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
      throw new StatusError({
        ...(error as StatusError).status,
        message: `pod ${name} not found in namespace ${namespace}`,
      });
    });
  const { from, to, protocol } = connection;
  if (typeof to === "string" && !parseAddress(to))
    throw badRequest(`${JSON.stringify(to)} is not an IP address`);
  const [source, target] = await Promise.all([
    find(from),
    typeof to === "string" ? formatAddress(parseAddress(to)!) : find(to),
  ]);
  const port = portOf(connection, typeof target === "string" ? undefined : target);
  const query = { from: source, to: target, protocol: protocols[protocol.toLowerCase()]!, port };
  const [objects, nodeList] = await Promise.all([policiesOf(api), nodesOf(api)]);
  const { isDeadEnd, ...result }: Reachability & { isDeadEnd?: true } =
    typeof target === "string"
      ? await evaluateAddress(
          api,
          { ...query, to: target },
          protocol,
          {
            ...objects,
            nodes: nodeList,
          },
          isOwnAddress,
        )
      : behindFirewall(
          evaluateReachability(query, objects),
          query,
          target.status?.podIP,
          protocol,
          nodeList ?? [],
        );
  // No policy that is hidden or not enforced can change that.
  if (isDeadEnd) return result;
  const isToHost =
    typeof target === "string" ? nodeAt(nodeList ?? [], target) : target.spec.hostNetwork;
  const policesForwarding = objects.policies?.some(({ spec }) => spec?.applyOnForward);
  // A host endpoint can only add a denial.
  const involvesHosts =
    result.allowed && Boolean(isToHost || source.spec.hostNetwork || policesForwarding);
  // An address may lead to a pod on any node.
  const enforcers = (nodeList ?? []).filter(
    ({ metadata: { name } }) =>
      typeof target === "string" || name === source.spec.nodeName || name === target.spec.nodeName,
  );
  const blindSpot = await findBlindSpot(api, nodeList ?? [], involvesHosts);
  return withoutVerdict(
    result,
    blindSpot ?? (result.allowed ? undefined : findUnenforcedDenial(enforcers)),
  );
}

interface Workload extends KubeObject {
  spec: { template?: coreV1.PodTemplateSpec; jobTemplate?: { spec?: Workload["spec"] } };
}

/** The pods that the workloads would create, as far as the user may list those. */
async function templatesOf(api: ApiTransport): Promise<coreV1.Pod[]> {
  const lists = await Promise.all(
    [deployments, statefulSets, daemonSets, jobs, cronJobs].map((of) =>
      api.list<Workload>(of, { resourceVersion: "0" }).catch((error: unknown) => {
        if (isForbidden(error)) return { items: [] };
        throw error;
      }),
    ),
  );
  return lists
    .flatMap(({ items }) => items)
    .map(({ metadata: { namespace }, spec }) => {
      const { template } = spec.jobTemplate?.spec ?? spec;
      return { metadata: { namespace, labels: template?.metadata?.labels }, spec: template!.spec! };
    });
}

/**
 * @param namespace that of the Services, or "" for all
 * @throws {StatusError} if the user may not read the cluster's pods, nodes and policies
 */
export async function blockedPorts(api: ApiTransport, namespace: string): Promise<BlockedPort[]> {
  const [policies, templates, podList, nodeList] = await Promise.all([
    policiesOf(api),
    templatesOf(api),
    api.list<coreV1.Pod>(pods, { resourceVersion: "0" }),
    api.list<coreV1.Node>(nodes, { resourceVersion: "0" }),
  ]);
  // A policy in etcd may open a port that those of the API close.
  if (nodeList.items.some(runsCalicoOnEtcd)) return [];
  return findBlockedPorts(namespace, {
    ...policies,
    templates,
    pods: podList.items,
    nodes: nodeList.items,
  });
}
