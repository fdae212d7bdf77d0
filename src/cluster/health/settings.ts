// Valid settings under which healthy components cannot serve a new Deployment.
import type * as core from "../../api/gen/core/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import { labelMatcher } from "../../api/rules/label-matcher.ts";
import { builtin } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Observed } from "../../kind/health/workloads.ts";
import { argumentsOf, builtInComponentOf, SYSTEM_NAMESPACE } from "../../kind/kubeadm/images.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type Problem, problem } from "../model/problems.ts";
import { fromCache } from "./probes.ts";

const MANAGER = "kube-controller-manager";
const essentialControllers = ["deployment", "replicaset", "endpointslice", "serviceaccount"];
const DNS_PORT = 53;

export function disabledControllerProblems(
  { kindAddons, controllerManagerArgs = [] }: ClusterFile,
  pods: readonly core.Pod[],
): Problem[] {
  const argumentsInPod = (pod: core.Pod): string[] =>
    pod.spec.containers
      .filter((each) => builtInComponentOf(pod, each) === MANAGER)
      .flatMap(argumentsOf);
  const args = kindAddons ? pods.flatMap(argumentsInPod) : controllerManagerArgs;
  const names = args
    .flatMap((argument) => /^-*controllers=(.+)/.exec(argument)?.[1]?.split(",") ?? [])
    .map((name) => name.replace(/-controller$/, ""));
  const isEnabled = (name: string): boolean =>
    names.length === 0 ||
    names.includes(name) ||
    (names.includes("*") && !names.includes(`-${name}`));
  return essentialControllers
    .filter((name) => !isEnabled(name))
    .map((name) =>
      problem(
        "ComponentRemoved",
        `${name}-controller`,
        `--controllers of ${MANAGER} leaves it out`,
      ),
    );
}

/** Whether the rule could let a pod of another namespace send a query. */
function mayAdmitQueries({ from = [], ports = [] }: networking.NetworkPolicyIngressRule): boolean {
  const isDnsPort = ({ protocol, port, endPort }: networking.NetworkPolicyPort): boolean =>
    protocol === "UDP" &&
    (typeof port !== "number" || (port <= DNS_PORT && DNS_PORT <= (endPort ?? port)));
  return (
    (from.length === 0 || from.some((peer) => peer.namespaceSelector || peer.ipBlock)) &&
    (ports.length === 0 || ports.some(isDnsPort))
  );
}

/** A query from the node cannot show this, because policies always admit a pod's own node. */
export async function dnsPolicyProblems(
  api: ApiTransport,
  { network, proxyMode }: ClusterFile,
  { pods, components }: Observed,
): Promise<Problem[]> {
  const dns = pods.find((pod) =>
    pod.spec.containers.some((each) => builtInComponentOf(pod, each) === "coredns"),
  );
  const isEnforced =
    !proxyMode &&
    components.some(({ name, absence }) => /^(felix|kindnet)$/.test(name) && !absence);
  // Calico's own policies can allow what these deny.
  if (!dns || !isEnforced || network?.name === "calico") return [];
  const target = { ...builtin("networking.k8s.io/v1/NetworkPolicy"), namespace: SYSTEM_NAMESPACE };
  const { items } = await api.list<networking.NetworkPolicy>(target, fromCache);
  const isolating = items.filter(
    ({ spec }) =>
      spec?.policyTypes?.includes("Ingress") &&
      labelMatcher(spec.podSelector ?? {})(dns.metadata.labels),
  );
  if (!isolating[0] || isolating.some(({ spec }) => spec?.ingress?.some(mayAdmitQueries)))
    return [];
  const policy = `NetworkPolicy ${SYSTEM_NAMESPACE}/${isolating[0].metadata.name}`;
  return [problem("ComponentUnhealthy", "kube-dns", `${policy} keeps the pods' queries from it`)];
}
