// A pod's quality of service class (https://kubernetes.io/docs/concepts/workloads/pods/pod-qos/).
import type * as coreV1 from "../gen/core/v1.ts";
import { compareQuantity } from "../quantity.ts";

const qosResources = ["cpu", "memory"] as const;

const isPositive = (quantity: string | undefined): quantity is string =>
  quantity !== undefined && compareQuantity(quantity, 0) > 0;

/**
 * Computes the QoS class from the pod-level resources if they are set, even if empty, and otherwise
 * from the containers' resources.
 */
export function qosClass(
  spec: Partial<Pick<coreV1.PodSpec, "containers" | "initContainers" | "resources">>,
): coreV1.PodQOSClass {
  let hasResources = false;
  let guaranteed = true;
  for (const { resources } of spec.resources
    ? [spec]
    : [...(spec.containers ?? []), ...(spec.initContainers ?? [])]) {
    for (const name of qosResources) {
      const limit = resources?.limits?.[name];
      const request = resources?.requests?.[name];
      if (isPositive(limit) || isPositive(request)) hasResources = true;
      if (!isPositive(limit) || (request !== undefined && compareQuantity(request, limit) !== 0))
        guaranteed = false;
    }
  }
  return !hasResources ? "BestEffort" : guaranteed ? "Guaranteed" : "Burstable";
}

/**
 * The class that a new or resized pod gets. From 1.37 on, empty pod-level resources do not count.
 */
export function assignedQosClass(
  spec: Parameters<typeof qosClass>[0],
  gates: { enabled(name: "PodLevelResources" | "PodLevelResourcesFixKubeletQOSClass"): boolean },
): coreV1.PodQOSClass {
  const isEmpty =
    Object.keys({ ...spec.resources?.requests, ...spec.resources?.limits }).length === 0;
  const isIgnored =
    !gates.enabled("PodLevelResources") ||
    (isEmpty && gates.enabled("PodLevelResourcesFixKubeletQOSClass"));
  return qosClass(isIgnored ? { ...spec, resources: undefined } : spec);
}

/**
 * Returns status.qosClass, or computes the QoS class if the field is not set yet, as in a new
 * static pod.
 */
export const podQos = ({ spec, status }: Pick<coreV1.Pod, "spec" | "status">): coreV1.PodQOSClass =>
  status?.qosClass ?? qosClass(spec);
