// Up to 0.9.0, the gateway connected from its node, which always reaches its own pods. It is now a
// pod. Only the user may open a policy, so this finds the backends that would be lost. Pure.
import type * as core from "../../api/gen/core/v1.ts";
import type * as networking from "../../api/gen/networking/v1.ts";
import { GATEWAY_APP, GATEWAY_POD_NAMESPACE } from "../../api/rules/gateway-pod.ts";
import { ingressFilter } from "../../api/rules/ingress-classes.ts";
import { nthAddressInCidr } from "../../api/rules/ip.ts";
import { labelSelectorAsSelector, selectorFromSet } from "../../api/rules/selectors.ts";
import { evaluateReachability, type PolicyObjects } from "../../calico/felix/reach.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { firstNodeAddress, nodeName, podCidrOf } from "../../cluster/model/node-layout.ts";

const TCP = 6;

/** The stored objects that `cutOffBackends` reads. */
export const KEYS =
  /^(ingress|ingressclasses|services\/specs|pods|namespaces|serviceaccounts|networkpolicies|gateway\.networking\.k8s\.io\/httproutes|crd\.projectcalico\.org\/\w+)\//;

export const mayBeCutOff = ({ format, proxyMode, network }: ClusterFile): boolean =>
  format < 11 && proxyMode !== "userspace" && network?.name !== "none";

export interface CutOff {
  description: string;
  /** The arguments of the kubun command that admits the gateway, if a NetworkPolicy can. */
  patch: string[] | undefined;
}

interface Backend {
  /** Such as "the Ingress default/web". */
  owner: string;
  namespace: string;
  service: string;
  port: string | number | undefined;
}

interface HttpRoute {
  metadata: { namespace: string; name: string };
  spec?: { rules?: { backendRefs?: { name: string; namespace?: string; port?: number }[] }[] };
}

type List = <T>(prefix: string) => T[];

function backendsOf(list: List, { ingressClass }: ClusterFile): Backend[] {
  const isServed = ingressFilter(list("ingressclasses"), ingressClass);
  const ofIngresses = list<networking.Ingress>("ingress")
    .filter(isServed)
    .flatMap(({ metadata: { namespace = "", name }, spec }) => {
      const paths = spec?.rules?.flatMap(({ http }) => http?.paths ?? []) ?? [];
      return [spec?.defaultBackend, ...paths.map(({ backend }) => backend)].map((backend) => ({
        owner: `the Ingress ${namespace}/${name}`,
        namespace,
        service: backend?.service?.name ?? "",
        port: backend?.service?.port?.name || backend?.service?.port?.number,
      }));
    });
  const ofRoutes = list<HttpRoute>("gateway.networking.k8s.io/httproutes").flatMap(
    ({ metadata, spec }) =>
      (spec?.rules?.flatMap(({ backendRefs = [] }) => backendRefs) ?? []).map((ref) => ({
        owner: `the HTTPRoute ${metadata.namespace}/${metadata.name}`,
        namespace: ref.namespace ?? metadata.namespace,
        service: ref.name,
        port: ref.port,
      })),
  );
  return [...ofIngresses, ...ofRoutes];
}

function targetsOf(list: List, { namespace, service, port }: Backend): [core.Pod, number][] {
  const { spec } =
    list<core.Service>(`services/specs/${namespace}`).find(
      ({ metadata }) => metadata.name === service,
    ) ?? {};
  const { targetPort } = spec?.ports?.find((each) => [each.name, each.port].includes(port)) ?? {};
  if (!spec?.selector) return [];
  const selector = selectorFromSet(spec.selector);
  return list<core.Pod>(`pods/${namespace}`).flatMap((pod): [core.Pod, number][] => {
    const ports = pod.spec.containers.flatMap((container) => container.ports ?? []);
    const named = ports.find(({ name }) => name === targetPort)?.containerPort;
    const number = typeof targetPort === "number" ? targetPort : named;
    return number && pod.status?.podIP && selector.matches(pod.metadata.labels)
      ? [[pod, number]]
      : [];
  });
}

const rule = {
  from: [
    {
      namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": GATEWAY_POD_NAMESPACE } },
      podSelector: { matchLabels: { "k8s-app": GATEWAY_APP } },
    },
  ],
};

/** A new policy could isolate further pods, so the rule goes into one that isolates this pod. */
function patchFor(list: List, { metadata: { namespace, labels } }: core.Pod): string[] | undefined {
  const policy = list<networking.NetworkPolicy>(`networkpolicies/${namespace}`).find(
    ({ spec }) =>
      spec?.policyTypes?.includes("Ingress") &&
      labelSelectorAsSelector(spec.podSelector ?? {}).matches(labels),
  );
  if (!policy) return undefined;
  const operation = policy.spec?.ingress?.length
    ? { op: "add", path: "/spec/ingress/-", value: rule }
    : { op: "add", path: "/spec/ingress", value: [rule] };
  const target = ["-n", namespace!, "patch", "networkpolicy", policy.metadata.name!];
  return ["kubectl", ...target, "--type=json", "-p", JSON.stringify([operation])];
}

/** @param objects by key below the prefix */
export function cutOffBackends(
  cluster: ClusterFile,
  objects: ReadonlyMap<string, unknown>,
): CutOff[] {
  const lists = new Map<string, unknown[]>();
  const list: List = <T>(prefix: string) =>
    lists.getOrInsertComputed(prefix, () =>
      [...objects].flatMap(([key, object]) =>
        object && key.startsWith(`${prefix}/`) ? object : [],
      ),
    ) as T[];
  const calico = <T>(...plurals: string[]): T[] =>
    plurals.flatMap((plural) => list<T>(`crd.projectcalico.org/${plural}`));
  const policies: PolicyObjects = {
    namespaces: list("namespaces"),
    serviceAccounts: list("serviceaccounts"),
    endpointSlices: [],
    networkPolicies: list("networkpolicies"),
    policies: calico("networkpolicies", "globalnetworkpolicies"),
    tiers: calico("tiers"),
    networkSets: calico("networksets", "globalnetworksets"),
  };
  if (policies.networkPolicies.length + policies.policies!.length === 0) return [];
  const source = (hostNetwork: boolean, ip: string): core.Pod => ({
    metadata: {
      namespace: GATEWAY_POD_NAMESPACE,
      name: GATEWAY_APP,
      labels: hostNetwork ? {} : { "k8s-app": GATEWAY_APP },
    },
    spec: { nodeName: nodeName(cluster, 0), hostNetwork, containers: [] },
    status: { phase: "Running", hostIP: firstNodeAddress(cluster), podIP: ip, podIPs: [{ ip }] },
  });
  const before = source(true, firstNodeAddress(cluster));
  // No pod has the first address of a node's CIDR.
  const after = source(false, nthAddressInCidr(podCidrOf(cluster.podCidr, 0), 0));
  const found = new Map<string, CutOff>();
  for (const backend of backendsOf(list, cluster))
    for (const [to, port] of targetsOf(list, backend)) {
      const reach = (from: core.Pod) =>
        evaluateReachability({ from, to, port, protocol: TCP }, policies);
      const { allowed, egress, ingress } = reach(after);
      if (allowed || !reach(before).allowed) continue;
      const description = `${backend.owner} to the Service ${backend.service} (egress: ${egress}; ingress: ${ingress})`;
      const patch = ingress.startsWith("no rule of") ? patchFor(list, to) : undefined;
      found.set(description, { description, patch });
    }
  return [...found.values()];
}
