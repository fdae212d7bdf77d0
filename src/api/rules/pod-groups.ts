// What the API server, the scheduler and the controllers agree on about PodGroups.
import type * as core from "../gen/core/v1.ts";
import type * as scheduling from "../gen/scheduling/v1beta1.ts";

export const POD_GROUP_FINALIZER = "scheduling.k8s.io/podgroup-protection";
export const INITIALLY_SCHEDULED = "PodGroupInitiallyScheduled";

/** "namespace/name" of the pod's PodGroup, which may not exist. */
export function groupKeyOf({ metadata, spec }: core.Pod): string | undefined {
  const name = spec.schedulingGroup?.podGroupName;
  return name === undefined ? undefined : `${metadata.namespace}/${name}`;
}

/** How many of the group's pods must have a node. */
export const minCountOf = ({ spec }: scheduling.PodGroup): number =>
  spec.schedulingPolicy.gang?.minCount ?? 1;
