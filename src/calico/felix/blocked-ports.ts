// Finds the Service ports that ingress policies close, with the evaluation of reach.ts.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { protocols } from "../../api/rules/calico-values.ts";
import type { BlockedPort } from "../../api/rules/connection.ts";
import { usablePorts } from "../../api/rules/endpoint-slices.ts";
import { isGatewayPod } from "../../api/rules/gateway-pod.ts";
import { type Family, familyOf, formatAddress } from "../../api/rules/ip.ts";
import { nodesWithoutPolicies } from "../../api/rules/proxy-mode.ts";
import { SERVICE_NAME_LABEL } from "../../api/rules/well-known.ts";
import { keyOf } from "../../client/resources.ts";
import { forEachInSlices } from "../../platform/time/slices.ts";
import { ClientIndex } from "./client-index.ts";
import { podAddresses } from "./convert/kubernetes.ts";
import { type Verdict, verdicts } from "./graph/verdict.ts";
import type { EntityMatch } from "./model/types.ts";
import { explainVerdict, type PolicyGraph, type PolicyObjects, policyGraph } from "./reach.ts";

export interface ClusterObjects extends PolicyObjects {
  pods: readonly coreV1.Pod[];
  nodes: readonly coreV1.Node[];
  /** A pod without a status for each workload, which may have none running, as a CronJob does. */
  templates?: readonly coreV1.Pod[];
}

/** Documentation addresses, for clients that the cluster does not have. */
const outsider: Readonly<Record<Family, string>> = { IPv4: "203.0.113.1", IPv6: "2001:db8::1" };
const replica: Readonly<Record<Family, string>> = { IPv4: "203.0.113.2", IPv6: "2001:db8::2" };

/** Gives a template a reserved address of each family, so that it counts as a client. */
function withAddresses(template: coreV1.Pod, index: number): coreV1.Pod {
  const podIPs = [
    formatAddress({ family: "IPv4", value: (240n << 24n) + BigInt(index) }),
    formatAddress({ family: "IPv6", value: (0x2001_0db8_0001n << 80n) + BigInt(index) }),
  ].map((ip) => ({ ip }));
  const metadata = { ...template.metadata, name: `template ${index}` };
  return { ...template, metadata, status: { podIP: podIPs[0]!.ip, podIPs } };
}

type Blockage = Pick<BlockedPort, "closedToPods" | "closedToGateway" | "gatewayAddress">;

/** Policies cannot tell two pods of the same identity apart, except by their addresses. */
const identityOf = ({ metadata, spec }: coreV1.Pod): string =>
  JSON.stringify([metadata.namespace, spec.serviceAccountName, metadata.labels]);

const distinct = <T>(items: readonly T[], key: (item: T) => string): T[] => [
  ...new Map(items.map((item) => [key(item), item])).values(),
];

class PortEvaluator {
  readonly #policies: PolicyGraph;
  readonly #pods = new Map<string, coreV1.Pod>();
  /** An address of each kind of pod, and of each network set. */
  readonly #clients = new ClientIndex();
  /** The addresses of the gateway's pods. Each control plane machine has one. */
  readonly #gateways: string[] = [];
  readonly #unenforced: ReadonlySet<string | undefined>;

  constructor(objects: ClusterObjects) {
    this.#policies = policyGraph(objects);
    this.#unenforced = new Set(nodesWithoutPolicies(objects.nodes));
  }

  async addClients({ pods, templates = [], networkSets = [] }: ClusterObjects): Promise<void> {
    const { graph, addPod } = this.#policies;
    const identities = new Set<string>();
    await forEachInSlices([...pods, ...templates.map(withAddresses)], (pod) => {
      const addresses = podAddresses(pod);
      if (addresses.length === 0) return;
      this.#pods.set(keyOf(pod), pod);
      const identity = identityOf(pod);
      if (isGatewayPod(pod)) this.#gateways.push(...addresses);
      else if (identities.has(identity)) return;
      identities.add(identity);
      addPod(pod);
      for (const address of addresses) this.#clients.add(graph, address);
    });
    for (const net of networkSets.flatMap(({ spec }) => spec?.nets?.[0] ?? []))
      this.#clients.add(graph, net.split("/")[0]!);
  }

  /** The pods of a slice for which the verdicts can differ. */
  podsOf({ metadata, endpoints }: discoveryV1.EndpointSlice): coreV1.Pod[] {
    const pods = (endpoints ?? [])
      .filter(({ conditions }) => conditions?.ready !== false)
      .flatMap(({ targetRef }) => this.#pods.get(`${metadata.namespace}/${targetRef?.name}`) ?? [])
      .filter(({ spec }) => !this.#unenforced.has(spec.nodeName));
    return distinct(pods, identityOf);
  }

  /** What the pod's ingress rules ask of a client. */
  #sourcesOf(destination: string): EntityMatch[] {
    return (this.#policies.graph.endpointAt(destination)?.ingress ?? [])
      .flatMap(({ policies }) => policies)
      .flatMap(({ ingress = [] }) => ingress)
      .flatMap(({ source }) => source ?? []);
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
    const sources = this.#sourcesOf(destination);
    const named = sources
      .flatMap(({ nets = [] }) => nets)
      .map(({ family, base }) => formatAddress({ family, value: base }));
    const isOpen =
      [outsider[family], replica[family], ...named].some(mayConnect) ||
      this.#clients.candidates(sources, destination).some(mayConnect);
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
export async function findBlockedPorts(
  inNamespace: string,
  objects: ClusterObjects,
): Promise<BlockedPort[]> {
  const evaluator = new PortEvaluator(objects);
  await evaluator.addClients(objects);
  const found: BlockedPort[] = [];
  await forEachInSlices(objects.endpointSlices, (slice) => {
    const { namespace = "", labels } = slice.metadata;
    const service = labels?.[SERVICE_NAME_LABEL];
    if (!service || (inNamespace && namespace !== inNamespace)) return;
    for (const pod of evaluator.podsOf(slice))
      for (const { name: portName, port, protocol } of usablePorts(slice)) {
        const blockage = evaluator.evaluate(pod, protocols[protocol.toLowerCase()]!, port);
        if (blockage.closedToPods || blockage.closedToGateway)
          found.push({ namespace, service, portName, pod: pod.metadata.name!, port, ...blockage });
      }
  });
  return found;
}
