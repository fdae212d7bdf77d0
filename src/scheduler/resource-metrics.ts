// GET /metrics/resources: the requests and limits of each pod (KEP-1748).
import type * as coreV1 from "../api/gen/core/v1.ts";
import { isTerminal } from "../api/rules/pods.ts";
import { type Amounts, podLimits, podRequests } from "../api/rules/resources.ts";
import { metricFamily, type Sample } from "../platform/metrics.ts";

function unitOf(resource: string): string {
  if (resource === "cpu") return "cores";
  if (/^(memory|storage|ephemeral-storage|hugepages-.*)$/.test(resource)) return "bytes";
  return resource.startsWith("attachable-volumes-") ? "integer" : "";
}

/** A pod that is deleted before it has a node never uses its resources. */
const needsResources = (pod: coreV1.Pod): boolean =>
  !isTerminal(pod) && Boolean(pod.spec.nodeName || !pod.metadata.deletionTimestamp);

function samplesOf({ metadata, spec }: coreV1.Pod, amounts: Amounts): Sample[] {
  const labels = {
    namespace: metadata.namespace ?? "",
    node: spec.nodeName ?? "",
    pod: metadata.name ?? "",
    priority: String(spec.priority ?? ""),
    scheduler: spec.schedulerName ?? "",
  };
  return [...amounts]
    .filter(([, amount]) => amount > 0)
    .map(([resource, amount]) => [
      { ...labels, resource, unit: unitOf(resource) },
      resource === "cpu" ? amount / 1000 : amount,
    ]);
}

export function podResourceMetrics(pods: Iterable<coreV1.Pod>): string {
  const active = [...pods].filter(needsResources);
  return (
    metricFamily(
      "kube_pod_resource_limit",
      "A pod's limit of a resource. Served at /metrics/resources.",
      "gauge",
      active.flatMap((pod) => samplesOf(pod, podLimits(pod.spec))),
    ) +
    metricFamily(
      "kube_pod_resource_request",
      "A pod's request of a resource. Served at /metrics/resources.",
      "gauge",
      active.flatMap((pod) => samplesOf(pod, podRequests(pod.spec))),
    )
  );
}
