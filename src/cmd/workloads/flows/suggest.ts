// Computes the narrowest NetworkPolicies that allow a namespace's recorded flows.
import type * as networkingV1 from "../../../api/gen/networking/v1.ts";
import { endpointText } from "../../../client/flow-text.ts";
import {
  type Flow,
  type FlowEnd,
  FlowEnd_Kind,
} from "../../../rpc/gen/kubun/cluster/v1/flows_pb.ts";

type Peer = networkingV1.NetworkPolicyPeer;
type Port = { protocol: "TCP" | "UDP" | "SCTP"; port: number };
type Labels = Record<string, string>;

/** Labels that differ between a workload's replicas, runs or releases. */
const VOLATILE =
  /^(pod-template-(hash|generation)|(controller-revision|rollouts-pod-template)-hash|statefulset\.kubernetes\.io\/pod-name|apps\.kubernetes\.io\/pod-index|batch\.kubernetes\.io\/.*|controller-uid|job-name|(app\.kubernetes\.io\/)?version|(helm\.sh\/)?chart|topology\.kubernetes\.io\/.*)$/;
const JOB_NAME = "batch.kubernetes.io/job-name";
const MAX_NAME = 240;

const sorted = <T>(map: ReadonlyMap<string, T>): [string, T][] =>
  [...map].sort(([a], [b]) => a.localeCompare(b, "en", { numeric: true }));

function stableLabels({ labels }: FlowEnd): Labels {
  const stable = sorted(new Map(Object.entries(labels))).filter(([key]) => !VOLATILE.test(key));
  const job = labels[JOB_NAME];
  return stable.length === 0 && job ? { [JOB_NAME]: job } : Object.fromEntries(stable);
}

const selectorOf = (labels: Labels) =>
  Object.keys(labels).length > 0 ? { matchLabels: labels } : {};

function peerOf(end: FlowEnd, namespace: string): Peer {
  if (!end.namespace) return { ipBlock: { cidr: `${end.ip}/${end.ip.includes(":") ? 128 : 32}` } };
  const podSelector = selectorOf(stableLabels(end));
  if (end.namespace === namespace) return { podSelector };
  return {
    namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": end.namespace } },
    podSelector,
  };
}

/**
 * The ports that a rule needs for a flow. Undefined for a protocol that a NetworkPolicy cannot
 * name.
 */
function portsOf({ protocol, port, destination }: Flow): Port[] | undefined {
  if (protocol !== "TCP" && protocol !== "UDP" && protocol !== "SCTP") return undefined;
  // A resolver retries over TCP when an answer is too large, which a recording rarely shows.
  if (port === 53 && destination!.labels["k8s-app"] === "kube-dns")
    return (["TCP", "UDP"] as const).map((p) => ({ protocol: p, port }));
  return port > 0 ? [{ protocol, port }] : undefined;
}

/** The allowed ports of each peer. Both are keyed by their JSON. */
type PortsByPeer = Map<string, Map<string, Port>>;

/** One rule for all peers that have the same ports. */
function rulesOf(allowed: PortsByPeer): { peers: Peer[]; ports: Port[] }[] {
  const rows = sorted(allowed).map(([peer, ports]) => ({
    peer: JSON.parse(peer) as Peer,
    ports: sorted(ports).map(([, port]) => port),
  }));
  const groups = Map.groupBy(rows, ({ ports }) => JSON.stringify(ports));
  return sorted(groups).map(([, group]) => ({
    peers: group.map(({ peer }) => peer),
    ports: group[0]!.ports,
  }));
}

export interface Suggestion {
  /** A default-deny policy for the namespace, then one policy for each workload. */
  policies: networkingV1.NetworkPolicy[];
  /** Where the policies allow more or less than was recorded. */
  warnings: string[];
}

/** Builds policies that allow the recorded flows that were allowed. Denied flows stay denied. */
export function suggestPolicies(flows: readonly Flow[], namespace: string): Suggestion {
  const workloads = new Map<string, { name: string; ingress: PortsByPeer; egress: PortsByPeer }>();
  const warnings = new Set<string>();
  for (const flow of flows) {
    const [source, destination] = [flow.source!, flow.destination!];
    if (!flow.verdict?.allowed || source.ip === destination.ip) continue;
    const ports = portsOf(flow);
    if (!ports) {
      warnings.add(
        `A NetworkPolicy cannot allow ${flow.protocol} from ${endpointText(source)} to ${endpointText(destination)}.`,
      );
      continue;
    }
    for (const [direction, local, remote] of [
      ["egress", source, destination],
      ["ingress", destination, source],
    ] as const) {
      if (local.kind === FlowEnd_Kind.POD && Object.keys(stableLabels(local)).length === 0)
        warnings.add(
          `${local.namespace}/${local.workload} has no stable labels, so its rules cover all pods of its namespace.`,
        );
      if (local.kind !== FlowEnd_Kind.POD || local.namespace !== namespace) continue;
      const key = JSON.stringify(stableLabels(local));
      const workload = workloads.getOrInsertComputed(key, () => ({
        name: local.workload,
        ingress: new Map(),
        egress: new Map(),
      }));
      if (local.workload < workload.name) workload.name = local.workload;
      const peer = JSON.stringify(peerOf(remote, namespace));
      const known = workload[direction].get(peer) ?? new Map<string, Port>();
      for (const port of ports) known.set(JSON.stringify(port), port);
      workload[direction].set(peer, known);
    }
  }
  const names = new Set<string>();
  const policy = (
    baseName: string,
    spec: Omit<networkingV1.NetworkPolicySpec, "policyTypes">,
  ): networkingV1.NetworkPolicy => {
    let name = baseName;
    for (let n = 2; names.has(name); n++) name = `${baseName}-${n}`;
    names.add(name);
    const metadata = { name, namespace };
    return {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata,
      spec: { ...spec, policyTypes: ["Ingress", "Egress"] },
    };
  };
  const allowPolicies = sorted(workloads).map(([labels, { name, ingress, egress }]) =>
    policy(`allow-${name.slice(0, MAX_NAME).replace(/[.-]+$/, "")}`, {
      podSelector: selectorOf(JSON.parse(labels) as Labels),
      ...(ingress.size > 0 && {
        ingress: rulesOf(ingress).map(({ peers, ports }) => ({ from: peers, ports })),
      }),
      ...(egress.size > 0 && {
        egress: rulesOf(egress).map(({ peers, ports }) => ({ to: peers, ports })),
      }),
    }),
  );
  return {
    policies: [policy("default-deny", { podSelector: {} }), ...allowPolicies],
    warnings: [...warnings],
  };
}
