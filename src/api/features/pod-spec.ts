// Drops disabled pod features that span several fields. Unchanged parts are never assigned to,
// because they may be frozen parts of the stored object.
import type * as coreV1 from "../gen/core/v1.ts";
import { allContainers } from "../rules/pods.ts";
import type { FeatureGates } from "./gates.ts";

type Container = Partial<coreV1.Container>;

/** Drops the whole volume and its mounts, because a volume without a source is invalid. */
function dropImageVolumes(spec: coreV1.PodSpec): void {
  const images = new Set(
    (spec.volumes ?? []).filter((volume) => volume.image).map((volume) => volume.name),
  );
  if (images.size === 0) return;
  const without = <T extends { name: string }>(list: readonly T[]): T[] | undefined => {
    const rest = list.filter(({ name }) => !images.has(name));
    return rest.length > 0 ? rest : undefined;
  };
  spec.volumes = without(spec.volumes!);
  for (const container of allContainers(spec))
    if (container.volumeMounts) container.volumeMounts = without(container.volumeMounts);
}

/**
 * Whether a container's restartPolicy requires the ContainerRestartRules gate. A sidecar's `Always`
 * is allowed without the gate.
 */
const needsRestartRulesGate = (spec: coreV1.PodSpec, container: Container) =>
  container.restartPolicy !== undefined &&
  !(
    container.restartPolicy === "Always" &&
    spec.initContainers?.includes(container as coreV1.Container)
  );

const usesRestartRules = (spec: coreV1.PodSpec) =>
  allContainers(spec).some(
    (container) => needsRestartRulesGate(spec, container) || !!container.restartPolicyRules?.length,
  );

const isUnmasked = (container: Container) =>
  (container.securityContext?.procMount ?? "Default") !== "Default";

const dropsPodNetwork = (gates: FeatureGates): boolean =>
  gates.has("PodNetworkGated") && !gates.allEnabled("NetworkIsolatedPods");

/** Whether any feature that `dropFromPodSpec` handles is disabled. */
export const hasDisabledPodFeatures = (gates: FeatureGates): boolean =>
  !gates.allEnabled("ImageVolume") ||
  !gates.allEnabled("ContainerRestartRules") ||
  !gates.enabled("ProcMountType") ||
  dropsPodNetwork(gates);

export function dropFromPodSpec(
  spec: coreV1.PodSpec,
  old: coreV1.PodSpec | undefined,
  gates: FeatureGates,
): void {
  if (!gates.allEnabled("ImageVolume") && !old?.volumes?.some((volume) => volume.image))
    dropImageVolumes(spec);
  if (
    gates.has("ContainerRestartPolicy") &&
    !gates.allEnabled("ContainerRestartRules") &&
    !(old && usesRestartRules(old))
  )
    for (const container of allContainers(spec))
      if (needsRestartRulesGate(spec, container)) delete container.restartPolicy;
  if (spec.podNetwork === "Default" && old?.podNetwork === undefined && dropsPodNetwork(gates))
    delete spec.podNetwork;
  if (!gates.enabled("ProcMountType") && !(old && allContainers(old).some(isUnmasked)))
    for (const container of allContainers(spec))
      if (isUnmasked(container)) container.securityContext!.procMount = "Default";
}
