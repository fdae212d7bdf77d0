// What a pod loses of features that are off besides single fields. Nothing is written where
// nothing changes: parts of a stored object may stand in the new one, and are frozen.
import type * as coreV1 from "../gen/core/v1.ts";
import { allContainers } from "../rules/pods.ts";
import type { FeatureGates } from "./gates.ts";

type Container = Partial<coreV1.Container>;

/** A volume without its source would be refused, so it goes, and so do its mounts. */
function dropImageVolumes(spec: coreV1.PodSpec): void {
  const images = new Set((spec.volumes ?? []).filter((volume) => volume.image).map((volume) => volume.name));
  if (images.size === 0) return;
  const without = <T extends { name: string }>(list: readonly T[]) => list.filter(({ name }) => !images.has(name));
  spec.volumes = without(spec.volumes!);
  for (const container of allContainers(spec)) if (container.volumeMounts) container.volumeMounts = without(container.volumeMounts);
}

/** Init containers that always restart are older than the feature. */
const restartsByRule = (spec: coreV1.PodSpec, container: Container) =>
  container.restartPolicy !== undefined &&
  !(container.restartPolicy === "Always" && spec.initContainers?.includes(container as coreV1.Container));

const usesRestartRules = (spec: coreV1.PodSpec) =>
  allContainers(spec).some((container) => restartsByRule(spec, container) || !!container.restartPolicyRules?.length);

const isUnmasked = (container: Container) => (container.securityContext?.procMount ?? "Default") !== "Default";

const losesPodNetwork = (gates: FeatureGates): boolean => gates.has("PodNetworkGated") && !gates.allEnabled("NetworkIsolatedPods");

/** Whether one of these features is off. */
export const podSpecLoses = (gates: FeatureGates): boolean =>
  !gates.allEnabled("ImageVolume") ||
  !gates.allEnabled("ContainerRestartRules") ||
  !gates.enabled("ProcMountType") ||
  losesPodNetwork(gates);

export function dropFromPodSpec(spec: coreV1.PodSpec, old: coreV1.PodSpec | undefined, gates: FeatureGates): void {
  if (!gates.allEnabled("ImageVolume") && !old?.volumes?.some((volume) => volume.image)) dropImageVolumes(spec);
  if (!gates.allEnabled("ContainerRestartRules") && !(old && usesRestartRules(old)))
    for (const container of allContainers(spec)) if (restartsByRule(spec, container)) delete container.restartPolicy;
  if (spec.podNetwork === "Default" && old?.podNetwork === undefined && losesPodNetwork(gates)) delete spec.podNetwork;
  if (!gates.enabled("ProcMountType") && !(old && allContainers(old).some(isUnmasked)))
    for (const container of allContainers(spec)) if (isUnmasked(container)) container.securityContext!.procMount = "Default";
}
