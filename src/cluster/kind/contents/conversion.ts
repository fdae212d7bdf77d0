// Fits the system pods into a cluster that was in use before it had any. It also repairs a cluster
// that 0.4.0 converted without these steps.
import type * as apps from "../../../api/gen/apps/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { findUntoleratedTaint } from "../../../api/rules/taints.ts";
import { builtin, nodes, pods } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { createIfMissing, getIfExists, kubeSystem, runOnce } from "../../addons/objects.ts";
import { CONVERTED, predatesSystemPods } from "../../kubeadm/exemption.ts";
import { isWhollyBuiltIn, noRequests, SYSTEM_NAMESPACE } from "../../kubeadm/images.ts";
import { isUsersTaint, type SystemWorkload, systemWorkloads } from "../../kubeadm/workloads.ts";

/** What 0.4.0 gave CoreDNS and kindnet. Any other request is the user's. */
const FORMER_CPU_REQUEST = "100m";

/** Lets the pods run where the component did: on the first node, however full or tainted. */
async function fitWorkload(
  api: ApiTransport,
  { target }: SystemWorkload,
  taints: readonly core.Taint[],
): Promise<void> {
  const live = (await getIfExists(api, target)) as apps.Deployment | undefined;
  const { metadata, spec } = live?.spec.template ?? {};
  const { namespace } = target;
  if (!spec || !isWhollyBuiltIn({ metadata: { ...metadata, namespace }, spec })) return;
  const { tolerations = [] } = spec;
  const added = taints
    .filter((taint) => findUntoleratedTaint([taint], tolerations))
    .map(({ key, effect }) => ({ key, effect, operator: "Exists" }));
  const containers = spec.containers
    .filter(({ resources }) => resources?.requests?.cpu === FORMER_CPU_REQUEST)
    .map(({ name }) => ({ name, resources: { requests: noRequests } }));
  if (added.length + containers.length === 0) return;
  const template = { spec: { containers, tolerations: [...tolerations, ...added] } };
  await api.patch(target, "strategic", { spec: { template } });
}

/** The NetworkPolicies of kube-system did not apply to a DNS server that was not a pod. */
async function keepDnsReachable(api: ApiTransport): Promise<void> {
  const policies = {
    ...builtin("networking.k8s.io/v1/NetworkPolicy"),
    namespace: SYSTEM_NAMESPACE,
  };
  if ((await api.list(policies)).items.length === 0) return;
  const name = "kubun-allow-dns";
  const object = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { name, namespace: SYSTEM_NAMESPACE },
    spec: { podSelector: { matchLabels: { "k8s-app": "kube-dns" } }, ingress: [{}] },
  };
  await createIfMissing(api, { target: { ...policies, name }, object });
}

/** Call it when the workloads exist. It does nothing in a cluster that always had them. */
export async function completeConversion(
  api: ApiTransport,
  firstNode: string,
  hasDns: boolean,
): Promise<void> {
  if (!predatesSystemPods(await api.get(kubeSystem))) return;
  await runOnce(api, kubeSystem, CONVERTED, async () => {
    const node = await api.get<core.Node>({ ...nodes, name: firstNode });
    const taints = (node.spec.taints ?? []).filter(isUsersTaint);
    for (const workload of systemWorkloads) await fitWorkload(api, workload, taints);
    if (!hasDns) return;
    await keepDnsReachable(api);
    // A full node rejected one pod after the other.
    await api.deleteCollection(
      { ...pods, namespace: SYSTEM_NAMESPACE },
      { labelSelector: "k8s-app=kube-dns", fieldSelector: "status.phase=Failed" },
    );
  });
}
