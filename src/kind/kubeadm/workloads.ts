// The workloads that run the add-ons of a kind cluster.

import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition } from "../../api/rules/conditions.ts";
import type { Target } from "../../client/transport.ts";
import { type ClusterSpec, isAddonEnabled } from "../../cluster/model/spec.ts";
import { builtInComponentOf, STORAGE_NAMESPACE, SYSTEM_NAMESPACE } from "./images.ts";

/** The setup step that creates them. It has a row in `status` until it succeeds. */
export const WORKLOADS_STEP = "kind-addons";

export interface SystemWorkload {
  target: Target & { namespace: string; name: string };
  /** The names that its component can have in `status`. The first stands for one that is missing. */
  rowNames: readonly [string, ...string[]];
  /** Whether kubun creates it for this spec. */
  isConfigured(spec: ClusterSpec): boolean;
}

const targetOf = (
  resource: "daemonsets" | "deployments",
  name: string,
  namespace = SYSTEM_NAMESPACE,
): SystemWorkload["target"] => ({ group: "apps", version: "v1", resource, namespace, name });

export const proxyTarget = targetOf("daemonsets", "kube-proxy");

export const systemWorkloads: readonly SystemWorkload[] = [
  {
    target: proxyTarget,
    rowNames: ["kube-proxy"],
    isConfigured: (spec) => isAddonEnabled(spec, "kube-proxy"),
  },
  {
    target: targetOf("daemonsets", "kindnet"),
    rowNames: ["kindnet", "felix", "policy warnings"],
    isConfigured: ({ network }) => network === undefined,
  },
  {
    target: targetOf("deployments", "coredns"),
    rowNames: ["kube-dns"],
    isConfigured: (spec) => isAddonEnabled(spec, "dns"),
  },
  {
    target: targetOf("deployments", "local-path-provisioner", STORAGE_NAMESPACE),
    rowNames: ["local-path-provisioner", "kubun-provisioner"],
    isConfigured: (spec) => isAddonEnabled(spec, "provisioner"),
  },
];

/** Whether a user set the taint, and not a controller for one of the node's conditions. */
export const isUsersTaint = ({ key }: core.Taint): boolean =>
  !key.startsWith("node.kubernetes.io/") || key === "node.kubernetes.io/unschedulable";

/** Whether the object is the workload, or one of its ReplicaSets or pods. */
export function belongsTo({ metadata }: KubeObject, { target }: SystemWorkload): boolean {
  const name = metadata.ownerReferences?.[0]?.name ?? metadata.name;
  const replicaSet = `${target.name}-${metadata.labels?.["pod-template-hash"]}`;
  return metadata.namespace === target.namespace && (name === target.name || name === replicaSet);
}

/** The nodes do the provisioner's work, so it goes on while `maxPods` leaves no place for its pod. */
export const worksUnscheduled = (pod: core.Pod): boolean =>
  condition(pod, "PodScheduled")?.message?.includes("Too many pods") === true &&
  pod.spec.containers.some((each) => builtInComponentOf(pod, each) === "local-path-provisioner");
