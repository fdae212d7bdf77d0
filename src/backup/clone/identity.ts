// Strips the source cluster's credentials and runtime state from cloned objects.

import type * as core from "../../api/gen/core/v1.ts";
import { isControlPlaneKey } from "../../cluster/control-plane/own-keys.ts";
import { relativeKeyOf, type StoredObject } from "../../cluster/model/stored-object.ts";
import { editStoredObject } from "../separate.ts";

/**
 * Objects that are dropped. The clone's components recreate them with its own CA and address,
 * except for join tokens and their keys.
 */
const sourceOnlyPaths: readonly RegExp[] = [
  /^configmaps\/[^/]+\/kube-root-ca\.crt$/,
  /^configmaps\/(kube-system\/(extension-apiserver-authentication|kubun-cluster)|kube-public\/cluster-info)$/,
  /^secrets\/kube-system\/(bootstrap-token|kubun-control-plane)-[a-z0-9]{6}$/,
  /^(services\/endpoints|endpointslices)\/default\/kubernetes$/,
  /^leases\/kube-system\/(apiserver-[a-z0-9]{26}|kube-controller-manager|kube-scheduler)$/,
];

/**
 * Removes the token from a service account token Secret, so that the token controller issues a new
 * one.
 */
export function withoutToken(secret: core.Secret): core.Secret | undefined {
  if (secret.type !== "kubernetes.io/service-account-token") return undefined;
  const { token, "ca.crt": ca, ...data } = secret.data ?? {};
  return { ...secret, data, immutable: undefined };
}

/**
 * Marks a running pod as not ready, because a cloned pod has no containers until the clone's
 * kubelet starts them.
 */
function notReady(pod: core.Pod): core.Pod | undefined {
  if (pod.status?.phase !== "Running") return undefined;
  const conditions = pod.status.conditions?.map((c) =>
    /^(Containers)?Ready$/.test(c.type) ? { ...c, status: "False" as const } : c,
  );
  const containerStatuses = pod.status.containerStatuses?.map((status) => ({
    ...status,
    ready: false,
  }));
  return { ...pod, status: { ...pod.status, conditions, containerStatuses } };
}

/**
 * @param objects the source's objects. Encrypted values are not edited.
 * @param ownNodes the nodes whose containers will start again
 */
export function withoutIdentity(
  objects: readonly StoredObject[],
  prefix: string,
  ownNodes: ReadonlySet<string>,
): StoredObject[] {
  return objects.flatMap((object) => {
    const path = relativeKeyOf(object, prefix);
    if (isControlPlaneKey(path) || sourceOnlyPaths.some((pattern) => pattern.test(path))) return [];
    if (path.startsWith("secrets/")) return editStoredObject(object, withoutToken);
    if (ownNodes.size === 0 || !path.startsWith("pods/")) return object;
    return editStoredObject<core.Pod>(object, (pod) =>
      ownNodes.has(pod.spec.nodeName ?? "") ? notReady(pod) : undefined,
    );
  });
}
