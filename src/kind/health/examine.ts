// The checks of `status` for components that run as pods.

import type * as core from "../../api/gen/core/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import { labelMatcher } from "../../api/rules/label-matcher.ts";
import { builtin } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import {
  dnsProblems,
  type examineComponents,
  fromCache,
  type Observed,
  permissionProblems,
} from "../../cluster/health/probes.ts";
import { disabledControllerProblems } from "../../cluster/health/settings.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { type Problem, problem } from "../../cluster/model/problems.ts";
import { argumentsOf, builtInComponentOf, SYSTEM_NAMESPACE } from "../kubeadm/images.ts";
import { kindComponents } from "./components.ts";

const DNS_PORT = 53;
const RECREATE_DNS = "create the Service kube-dns in kube-system again, with the same cluster IP";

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
async function dnsPolicyProblems(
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

const managerArguments = (pod: core.Pod): string[] =>
  pod.spec.containers
    .filter((each) => builtInComponentOf(pod, each) === "kube-controller-manager")
    .flatMap(argumentsOf);

export const examinePods: typeof examineComponents = async (api, cluster, observed) => {
  const components =
    cluster.runtime === "none" ? observed.components : await kindComponents(api, cluster, observed);
  const problems = await Promise.all([
    disabledControllerProblems(observed.pods.flatMap(managerArguments)),
    dnsPolicyProblems(api, cluster, { ...observed, components }),
    permissionProblems(api, { usesServiceAccounts: true }),
    dnsProblems(api, cluster, components, RECREATE_DNS),
  ]);
  return { components, problems: problems.flat() };
};
