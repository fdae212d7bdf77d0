// status.resources and status.allocatedResources of a pod as a whole (KEP-5419).
import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { formatQuantity, fromMilli, fromValue } from "../api/quantity.ts";
import { exactPodTotals, type Quantities } from "../api/rules/resources.ts";
import { cachedByResources } from "../api/rules/resources-cache.ts";
import { PAGE_SIZE, podTotals, reportedLimits } from "./resources.ts";

/**
 * In milli-CPUs. Requests up to this all map to the minimum cpu.shares, so they cannot be read back
 * from the cgroup.
 */
const MIN_REQUEST = 2;
const MIN_LIMIT = 10;

const quantity = (name: string, amount: number) =>
  name === "cpu" ? fromMilli(amount) : fromValue(amount, "BinarySI");

type Resources = Required<Pick<coreV1.ResourceRequirements, "requests" | "limits">>;

const listOf = (exact: Quantities): Record<string, string> =>
  Object.fromEntries(Array.from(exact, ([name, amount]) => [name, formatQuantity(amount)]));

/** Sums of the spec's own quantities: as a number of bytes, 0.1Gi would be rounded. */
const declaredTotals = cachedByResources((spec): Resources => {
  const { requests, limits } = exactPodTotals(spec);
  return { requests: listOf(requests), limits: listOf(limits) };
});

function totalsOf(spec: coreV1.PodSpec, gates: FeatureGates): Resources {
  const { requests, limits } = declaredTotals(spec);
  const reported = reportedLimits(spec, gates);
  return {
    requests,
    limits: Object.fromEntries(Object.entries(limits).filter(([name]) => reported.has(name))),
  };
}

/**
 * The resources that a running pod's cgroup enforces. From 1.38 on, the pod's totals are reported
 * for resources that a cgroup does not record.
 */
function enforced(spec: coreV1.PodSpec, gates: FeatureGates): Resources {
  const declared = gates.has("PodStatusTotals") ? totalsOf(spec, gates) : spec.resources;
  const { cpuRequest, cpuLimit = 0, memoryLimit } = podTotals(spec);
  // Only Kubernetes 1.37 reports a pod-level memory request without the pod's overhead.
  const memory =
    gates.has("PodStatusDeclaredMemory") && declared?.requests?.memory
      ? undefined
      : declaredTotals(spec).requests.memory;
  return {
    requests: {
      ...declared?.requests,
      ...(memory === undefined ? {} : { memory }),
      ...(cpuRequest > MIN_REQUEST ? { cpu: quantity("cpu", cpuRequest) } : {}),
    },
    limits: {
      ...declared?.limits,
      ...(cpuLimit > MIN_LIMIT ? { cpu: quantity("cpu", cpuLimit) } : {}),
      ...(memoryLimit
        ? { memory: quantity("memory", memoryLimit - (memoryLimit % PAGE_SIZE)) }
        : {}),
    },
  };
}

const isSet = (list: object) => Object.keys(list).length > 0;

/**
 * @param allocated the spec with the resources that the node has granted
 * @param actuated the spec with the resources that the pod's cgroup enforces; undefined unless the
 *   pod is running
 */
export function podResourcesStatus(
  allocated: coreV1.PodSpec,
  actuated: coreV1.PodSpec | undefined,
  gates: FeatureGates,
): Pick<coreV1.PodStatus, "resources" | "allocatedResources"> {
  const allocatedResources = declaredTotals(allocated).requests;
  const { requests, limits } = actuated ? enforced(actuated, gates) : totalsOf(allocated, gates);
  return {
    resources: { ...(isSet(limits) && { limits }), ...(isSet(requests) && { requests }) },
    ...(isSet(allocatedResources) && { allocatedResources }),
  };
}
