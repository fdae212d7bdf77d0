// Pods (k8s.io/kubernetes/pkg/registry/core/pod/strategy.go).

import { defaultPodResources } from "../../../api/defaults/pod-resources.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { isTerminalPhase } from "../../../api/rules/pods.ts";
import { assignedQosClass } from "../../../api/rules/qos.ts";
import type { Strategy } from "../../registry/registry.ts";
import { binding } from "../../subresources/binding.ts";
import { eviction } from "../../subresources/eviction.ts";
import { readWholeObject, updateOnly } from "../../subresources/subresource.ts";
import { addAppArmorAnnotations, copyAppArmorAnnotations } from "./apparmor.ts";
import { defaultHttpProtocols, keepHttpProtocols } from "./http-protocol.ts";
import { mergeLabelKeys } from "./label-keys.ts";

type Containers = core.Container[];

/**
 * Takes only the resources from the new containers. Reordered or renamed containers pass through,
 * so that validation rejects them.
 */
function resized(before: Containers = [], given?: Containers | null): Containers {
  const next = given ?? [];
  if (before.some((c, i) => c.name !== next[i]!.name)) return next;
  return before.map((c, i) => ({
    ...c,
    resources: next[i]!.resources,
    resizePolicy: next[i]!.resizePolicy,
  }));
}

function resizedSpec(
  next: core.PodSpec | undefined,
  old: core.PodSpec,
  gates: FeatureGates,
): core.PodSpec {
  // Added or removed containers pass through, so that validation rejects them.
  if (
    (["containers", "initContainers"] as const).some(
      (list) => (next?.[list]?.length ?? 0) !== (old[list]?.length ?? 0),
    )
  )
    return next!;
  const spec = {
    ...old,
    containers: resized(old.containers, next?.containers),
    ...(old.initContainers || next?.initContainers
      ? { initContainers: resized(old.initContainers, next?.initContainers) }
      : {}),
  };
  // Validation rejects every change to volumes except to a sizeLimit.
  if (
    gates.enabled("InPlacePodVerticalScalingMemoryBackedVolumes") &&
    (old.volumes || next?.volumes)
  )
    spec.volumes = next?.volumes ?? [];
  if (!gates.enabled("InPlacePodLevelResourcesVerticalScaling")) return spec;
  const hasDefaultingFix = gates.enabled("PodLevelResourcesFixDefaulting");
  // Keep pod-level resources that an older client omits.
  if (next?.resources) spec.resources = next.resources;
  else if (!hasDefaultingFix) delete spec.resources;
  if (hasDefaultingFix) defaultPodResources(spec, gates);
  return spec;
}

/** Keeps observedGeneration values that an older client omits. */
function preserveObservedGeneration(next: core.PodStatus, old: core.PodStatus): void {
  if (!next.observedGeneration && old.observedGeneration)
    next.observedGeneration = old.observedGeneration;
  if (!next.conditions || !old.conditions?.some((c) => c.observedGeneration)) return;
  const byType = Map.groupBy(old.conditions, ({ type }) => type);
  next.conditions = next.conditions.map((c) => {
    const before = byType.get(c.type)?.shift();
    const observedGeneration = c.observedGeneration || before?.observedGeneration;
    return observedGeneration === c.observedGeneration ? c : { ...c, observedGeneration };
  });
}

const claimStatusFields = [
  "resourceClaimStatuses",
  "extendedResourceClaimStatus",
  "nodeAllocatableResourceClaimStatuses",
] as const;

/**
 * Keeps the statuses of claims that an older client omits, because the kubelet needs them to stop
 * the pod. An empty list clears them.
 */
function preserveClaimStatuses(next: core.PodStatus, old: core.PodStatus, body: unknown): void {
  // A JSON patch removes only what it names.
  if (Array.isArray(body)) return;
  const sent = (body as Partial<core.Pod> | null | undefined)?.status;
  for (const field of claimStatusFields)
    if (old[field] && !next[field] && !sent?.[field]) Object.assign(next, { [field]: old[field] });
}

export const pod: Strategy<core.Pod> = {
  prepareCreate(p, context, gates) {
    copyAppArmorAnnotations(p, context);
    if (!gates.has("NoAppArmorAnnotations")) addAppArmorAnnotations(p);
    mergeLabelKeys(p, gates);
    if (gates.enabled("H2CContainerProbe")) defaultHttpProtocols(p.spec);
    if (p.spec && gates.enabled("PodLevelResourcesFixDefaulting"))
      defaultPodResources(p.spec, gates);
    p.status = { phase: "Pending", qosClass: assignedQosClass(p.spec ?? {}, gates) };
    if (p.spec?.schedulingGates?.length && !p.spec.nodeName)
      p.status.conditions = [
        {
          type: "PodScheduled",
          status: "False",
          // Go encodes an unset time as null.
          ...({ lastProbeTime: null } as object),
          lastTransitionTime: p.metadata.creationTimestamp,
          reason: "SchedulingGated",
          message: "Scheduling is blocked due to non-empty scheduling gates",
        },
      ];
  },
  prepareUpdate(next, old, _, gates) {
    if (gates.has("HTTPProtocolKept")) keepHttpProtocols(next.spec, old.spec);
    if (next.spec && old.spec.resources && gates.enabled("PodLevelResourcesFixDefaulting"))
      next.spec.resources ??= old.spec.resources;
  },
  prepareStatus(next, old, gates, requestBody) {
    next.metadata.deletionTimestamp = old.metadata.deletionTimestamp;
    next.metadata.ownerReferences = old.metadata.ownerReferences;
    next.status = { ...next.status, qosClass: next.status?.qosClass ?? old.status?.qosClass };
    preserveObservedGeneration(next.status, old.status ?? {});
    if (gates.has("PodClaimStatusesKept"))
      preserveClaimStatuses(next.status, old.status ?? {}, requestBody);
  },
  /** A pod that never ran is deleted at once (podStrategy.CheckGracefulDelete). */
  gracePeriod(p, requested) {
    let period = requested ?? p.spec?.terminationGracePeriodSeconds ?? 30;
    if (!p.spec?.nodeName) period = 0;
    if (isTerminalPhase(p.status?.phase)) period = 0;
    return period < 0 ? 1 : period;
  },
  subresources: {
    binding,
    eviction,
    ephemeralcontainers: {
      read: readWholeObject,
      prepare: updateOnly<core.Pod>((next, old) => ({
        spec: { ...old.spec, ephemeralContainers: next.spec?.ephemeralContainers },
      })),
    },
    resize: {
      read: readWholeObject,
      prepare: updateOnly<core.Pod>((next, old, gates) => ({
        spec: resizedSpec(next.spec, old.spec, gates),
      })),
    },
  },
};
