// Features that a node declares in its status, and the pods that need them (KEP-5328;
// k8s.io/component-helpers/nodedeclaredfeatures).
import { deepEqual } from "../equal.ts";
import type * as core from "../gen/core/v1.ts";
import { resizesMemoryVolume } from "./memory-volumes.ts";
import { isSidecar } from "./pods.ts";
import { canRestartAll } from "./restarts.ts";

/**
 * The features that kubun's kubelet supports, each named after its feature gate. The API requires
 * them to be sorted.
 */
export const supportedFeatures = [
  "DRAOptionalNodeOperations",
  "InPlacePodLevelResourcesVerticalScaling",
  "InPlacePodVerticalScalingInitContainers",
  "InPlacePodVerticalScalingMemoryBackedVolumes",
  "RestartAllContainersOnContainerExits",
] as const;

/**
 * status.declaredFeatures of a node with these gates.
 * @param streamsWebSockets whether the container runtime supports WebSockets for exec, attach and
 *   port-forward. The kubelet does not translate between streaming protocols.
 */
export function declaredFeatures(
  gates: {
    enabled(
      name:
        | "NodeDeclaredFeatures"
        | "ExtendWebSocketsToKubelet"
        | (typeof supportedFeatures)[number],
    ): boolean;
  },
  streamsWebSockets = false,
): string[] {
  if (!gates.enabled("NodeDeclaredFeatures")) return [];
  const streaming =
    streamsWebSockets && gates.enabled("ExtendWebSocketsToKubelet")
      ? ["ExtendWebSocketsToKubelet"]
      : [];
  return [...streaming, ...supportedFeatures.filter((name) => gates.enabled(name))].sort();
}

/** What a node must declare to run the pod. */
export const featuresRequiredByPod = (spec: core.PodSpec): string[] =>
  canRestartAll(spec) ? ["RestartAllContainersOnContainerExits"] : [];

/** The features that a node must declare to apply this update to a running pod. */
export function featuresRequiredByUpdate(old: core.PodSpec, spec: core.PodSpec): string[] {
  const resizesInit = old.initContainers?.some(
    (c, i) =>
      !isSidecar(c) && !deepEqual(c.resources ?? {}, spec.initContainers?.[i]?.resources ?? {}),
  );
  return [
    ...(deepEqual(old.resources, spec.resources)
      ? []
      : ["InPlacePodLevelResourcesVerticalScaling"]),
    ...(resizesInit ? ["InPlacePodVerticalScalingInitContainers"] : []),
    ...(resizesMemoryVolume(old, spec) ? ["InPlacePodVerticalScalingMemoryBackedVolumes"] : []),
  ];
}

/** Whether a node's kubelet can use devices that list `skipNodeOperations`. */
export const supportsOptionalNodeOperations = ({ status }: core.Node): boolean =>
  status?.declaredFeatures?.includes("DRAOptionalNodeOperations") ?? false;

export const missingFeatures = (
  needed: readonly string[],
  declared: readonly string[] = [],
): string[] => needed.filter((name) => !declared.includes(name));
