// Computes the devices that can be allocated to a container (upstream's devicesToAllocate). Pure.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isSidecar } from "../../api/rules/pods.ts";
import type { Allocation } from "./device-checkpoint.ts";

/**
 * Whether two containers of a pod never run together, because the earlier one is a regular init
 * container.
 */
function runSequentially({ initContainers = [] }: coreV1.PodSpec, a: string, b: string): boolean {
  const earlier = initContainers.find(({ name }) => name === a || name === b);
  return earlier !== undefined && !isSidecar(earlier);
}

export interface Candidates {
  /**
   * Devices already allocated to the pod, this container's first. The scheduler assumes that init
   * containers' devices are reused.
   */
  reusable: string[];
  free: string[];
}

/** @param allocations all allocations of one resource */
export function candidateDevices(
  pod: coreV1.Pod,
  own: Allocation,
  healthy: ReadonlySet<string>,
  allocations: readonly Allocation[],
): Candidates {
  const { shared = [], others = [] } = Object.groupBy(allocations, (other) =>
    other === own ||
    (other.pod === own.pod && runSequentially(pod.spec, other.container, own.container))
      ? "shared"
      : "others",
  );
  const idsOf = (list: readonly Allocation[]): Set<string> =>
    new Set(list.flatMap(({ ids }) => ids));
  const usable = healthy.difference(idsOf(others));
  const podDevices = idsOf([own, ...shared]);
  return {
    reusable: [...podDevices].filter((id) => usable.has(id)),
    free: [...usable.difference(podDevices)],
  };
}
