// Finds the Service ports that ingress policies close, with the evaluation of reach.ts.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { protocols } from "../../api/rules/calico-values.ts";
import type { BlockedPort } from "../../api/rules/connection.ts";
import { isGatewayPod } from "../../api/rules/gateway-pod.ts";
import { type Family, familyOf, formatAddress } from "../../api/rules/ip.ts";
import { nodesWithoutPolicies } from "../../api/rules/proxy-mode.ts";
import { SERVICE_NAME_LABEL } from "../../api/rules/well-known.ts";
import { keyOf } from "../../client/resources.ts";
import { podAddresses } from "./convert/kubernetes.ts";
import { type Verdict, verdicts } from "./graph/verdict.ts";
import { explainVerdict, type PolicyGraph, type PolicyObjects, policyGraph } from "./reach.ts";

export interface ClusterObjects extends PolicyObjects {
  pods: readonly coreV1.Pod[];
  nodes: readonly coreV1.Node[];
}

/** Documentation addresses, for clients that the cluster does not have. */
const outsider: Readonly<Record<Family, string>> = { IPv4: "203.0.113.1", IPv6: "2001:db8::1" };
const replica: Readonly<Record<Family, string>> = { IPv4: "203.0.113.2", IPv6: "2001:db8::2" };

type Blockage = Pick<BlockedPort, "closedToPods" | "closedToGateway" | "gatewayAddress">;

/** Policies cannot tell two pods of the same identity apart, except by their addresses. */
const identityOf = ({ metadata, spec }: coreV1.Pod): string =>
  JSON.stringify([metadata.namespace, spec.serviceAccountName, metadata.labels]);

const distinct = <T>(items: readonly T[], key: (item: T) => string): T[] => [
  ...new Map(items.map((item) => [key(item), item])).values(),
];

class PortEvaluator {
  readonly #policies: PolicyGraph;
  readonly #pods: ReadonlyMap<string, coreV1.Pod>;
  /** An address of each kind of pod, and of each network set. */
  readonly #clients: readonly string[];
  /** The addresses of the gateway's pods. Each control plane machine has one. */
  readonly #gateways: readonly string[];
  readonly #unenforced: ReadonlySet<string | undefined>;

  constructor(objects: ClusterObjects) {
    const running = objects.pods.filter((pod) => podAddresses(pod).length > 0);
    const clients = distinct(running, identityOf);
    const networks = (objects.networkSets ?? []).flatMap(({ spec }) => spec?.nets?.[0] ?? []);
    this.#policies = policyGraph(objects);
    const gateways = running.filter(isGatewayPod);
    for (const pod of [...clients, ...gateways]) this.#policies.addPod(pod);
    this.#pods = new Map(running.map((pod) => [keyOf(pod), pod]));
    this.#clients = [
      ...clients.flatMap(podAddresses),
      ...networks.map((net) => net.split("/")[0]!),
    ];
    this.#gateways = gateways.flatMap(podAddresses);
    this.#unenforced = new Set(nodesWithoutPolicies(objects.nodes));
  }

  /** The pods of a slice for which the verdicts can differ. */
  podsOf({ metadata, endpoints }: discoveryV1.EndpointSlice): coreV1.Pod[] {
    const pods = (endpoints ?? [])
      .filter(({ conditions }) => conditions?.ready !== false)
      .flatMap(({ targetRef }) => this.#pods.get(`${metadata.namespace}/${targetRef?.name}`) ?? [])
      .filter(({ spec }) => !this.#unenforced.has(spec.nodeName));
    return distinct(pods, identityOf);
  }

  /** An address of each network that the pod's rules name. */
  #namedAddresses(destination: string): string[] {
    return (this.#policies.graph.endpointAt(destination)?.ingress ?? [])
      .flatMap(({ policies }) => policies)
      .flatMap(({ ingress = [] }) => ingress)
      .flatMap(({ source }) => source?.nets ?? [])
      .map(({ family, base }) => formatAddress({ family, value: base }));
  }

  evaluate(pod: coreV1.Pod, protocol: number, destinationPort: number): Blockage {
    const { graph, addPod } = this.#policies;
    const destination = addPod(pod);
    const family = familyOf(destination);
    const judge = (source: string) =>
      verdicts(graph, { family, protocol, source, destination, destinationPort });
    const from = (source: string): Verdict => judge(source).ingress!;
    const mayConnect = (source: string): boolean =>
      source !== destination && familyOf(source) === family && from(source).allowed;
    // A policy that admits the pod's own namespace is sound even while the pod is alone there.
    addPod({ ...pod, metadata: { ...pod.metadata, name: "" }, status: { podIP: replica[family] } });
    const isOpen =
      [outsider[family], replica[family], ...this.#namedAddresses(destination)].some(mayConnect) ||
      this.#clients.some(mayConnect);
    const denialOf = (source: string): Verdict | undefined => {
      const { egress, ingress } = judge(source);
      return [egress, ingress].find((verdict) => verdict?.allowed === false);
    };
    const gateways = this.#gateways.filter((address) => familyOf(address) === family);
    const blocked = gateways.find(denialOf);
    return {
      closedToPods: isOpen ? "" : explainVerdict(from(replica[family])),
      closedToGateway: blocked ? explainVerdict(denialOf(blocked)) : "",
      gatewayAddress: blocked ?? gateways[0] ?? "",
    };
  }
}

/** @param inNamespace that of the Services, or "" for all */
export function findBlockedPorts(inNamespace: string, objects: ClusterObjects): BlockedPort[] {
  const evaluator = new PortEvaluator(objects);
  const found: BlockedPort[] = [];
  for (const slice of objects.endpointSlices) {
    const { namespace = "", labels } = slice.metadata;
    const service = labels?.[SERVICE_NAME_LABEL];
    if (!service || (inNamespace && namespace !== inNamespace)) continue;
    for (const pod of evaluator.podsOf(slice))
      for (const { name: portName = "", port, protocol = "TCP" } of slice.ports ?? []) {
        if (!port) continue;
        const blockage = evaluator.evaluate(pod, protocols[protocol.toLowerCase()]!, port);
        if (blockage.closedToPods || blockage.closedToGateway)
          found.push({ namespace, service, portName, pod: pod.metadata.name!, port, ...blockage });
      }
  }
  return found;
}
