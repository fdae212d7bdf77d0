// Pod utilities (k8s.io/kubernetes/pkg/api/v1/pod).

import type * as coreV1 from "../gen/core/v1.ts";
import { timestamp } from "./time.ts";
import { COMPONENT_MIRROR, MIRROR_ANNOTATION } from "./well-known.ts";

/**
 * Returns the init containers followed by the regular containers. Safe to call on a spec that has
 * not been validated.
 */
export const initAndRegularContainers = (spec: coreV1.PodSpec): coreV1.Container[] => [
  ...(spec.initContainers ?? []),
  ...(spec.containers ?? []),
];

/** Init, regular and ephemeral containers, in the order of upstream's VisitContainers. */
export const allContainers = (spec: coreV1.PodSpec): coreV1.Container[] => [
  ...initAndRegularContainers(spec),
  ...((spec.ephemeralContainers ?? []) as coreV1.Container[]),
];

export const isTerminalPhase = (phase: string | undefined): phase is "Succeeded" | "Failed" =>
  phase === "Succeeded" || phase === "Failed";

/** Whether the pod has succeeded or failed, and so uses no resources of its node. */
export const isTerminal = (pod: { readonly status?: { readonly phase?: string } }): boolean =>
  isTerminalPhase(pod.status?.phase);

/** Neither finished nor being deleted. */
export const isActive = (pod: coreV1.Pod): boolean =>
  !isTerminal(pod) && !pod.metadata.deletionTimestamp;

/** Being deleted, but not yet terminal. */
export const isTerminating = (pod: coreV1.Pod): boolean =>
  !isTerminal(pod) && !!pod.metadata.deletionTimestamp;

/** Whether a pod has ended, or is being deleted and runs no container. */
export function isDoneWithVolumes(pod: coreV1.Pod): boolean {
  if (isTerminal(pod)) return true;
  if (!pod.metadata.deletionTimestamp) return false;
  const containers = [
    ...(pod.status?.initContainerStatuses ?? []),
    ...(pod.status?.containerStatuses ?? []),
    ...(pod.status?.ephemeralContainerStatuses ?? []),
  ];
  return containers.every(({ state }) => state?.terminated || state?.waiting);
}

/** Whether the pod represents a kubelet's static pod. */
export const isMirrorPod = (pod: Pick<coreV1.Pod, "metadata">): boolean =>
  pod.metadata.annotations?.[MIRROR_ANNOTATION] !== undefined;

/**
 * Whether the pod is a mirror pod of `kubun up --system-pods`, which has no static pod and no
 * container.
 */
export const isComponentPod = (pod: Pick<coreV1.Pod, "metadata">): boolean =>
  pod.metadata.annotations?.[MIRROR_ANNOTATION] === COMPONENT_MIRROR;

/** An init container that runs as long as the pod (KEP-753). */
export const isSidecar = (container: Pick<coreV1.Container, "restartPolicy">): boolean =>
  container.restartPolicy === "Always";

export const sidecarsOf = ({
  initContainers,
}: Partial<Pick<coreV1.PodSpec, "initContainers">>): coreV1.Container[] =>
  (initContainers ?? []).filter(isSidecar);

/** The containers that keep running after initialization: sidecars and regular containers. */
export const longRunningContainers = (
  spec: Pick<coreV1.PodSpec, "containers" | "initContainers">,
): coreV1.Container[] => [...sidecarsOf(spec), ...spec.containers];

/** The DisruptionTarget condition, for the generation of the pod that the caller observed. */
export const disruptionTarget = (
  pod: coreV1.Pod,
  reason: string,
  message: string,
  now: number,
): coreV1.PodCondition => ({
  type: "DisruptionTarget",
  status: "True",
  reason,
  message,
  lastTransitionTime: timestamp(now),
  ...(pod.metadata.generation ? { observedGeneration: pod.metadata.generation } : {}),
});

/** The `fieldPath` by which an Event refers to a container. */
export function containerFieldPath(pod: coreV1.Pod, name: string): string {
  if (pod.spec.containers.some((c) => c.name === name)) return `spec.containers{${name}}`;
  if (pod.spec.initContainers?.some((c) => c.name === name)) return `spec.initContainers{${name}}`;
  return `spec.ephemeralContainers{${name}}`;
}
