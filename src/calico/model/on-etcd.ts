// The signs by which the Kubernetes API shows that Calico keeps its data in an etcd of its own.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { ignoreNotFound, isForbidden } from "../../api/status.ts";
import type { ApiTransport } from "../../client/transport.ts";

/** kube-controllers has this Lease while it runs on etcd, because nodes may have no kubeconfig. */
export const etcdLease = {
  group: "coordination.k8s.io",
  version: "v1",
  resource: "leases",
  namespace: "kube-system",
  name: "calico-on-etcd",
} as const;

/** With Kubernetes as its datastore, Calico annotates the Node. */
const isAnnotated = ({ metadata }: coreV1.Node): boolean =>
  Object.keys(metadata.annotations ?? {}).some((key) => key.startsWith("projectcalico.org/"));

export const runsCalicoOnEtcd = (node: coreV1.Node): boolean =>
  (node.status?.conditions ?? []).some(({ reason }) => /^CalicoIs(Up|Down)$/.test(reason ?? "")) &&
  !isAnnotated(node);

/** Describes the first sign that there is, so that a user can remove one that is out of date. */
export async function findSignOfEtcd(
  api: ApiTransport,
  nodes: readonly coreV1.Node[],
): Promise<string | undefined> {
  const node = nodes.find(runsCalicoOnEtcd);
  if (node) return `see the condition NetworkUnavailable of the Node ${node.metadata.name}`;
  if (nodes.length > 0 && nodes.every(isAnnotated)) return undefined;
  const lease = await api
    .get(etcdLease)
    .catch((error: unknown) => (isForbidden(error) ? undefined : ignoreNotFound(error)));
  return lease ? `see the Lease ${etcdLease.namespace}/${etcdLease.name}` : undefined;
}
