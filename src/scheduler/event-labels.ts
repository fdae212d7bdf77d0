// Upstream's names of cluster events, for scheduler_queue_incoming_pods_total.
import type { ClusterEvent } from "./hints.ts";

const nodeLabels = {
  added: "NodeAdd",
  removed: "NodeDelete",
  allocatable: "NodeUpdateNodeAllocatable",
  labels: "NodeUpdateNodeLabel",
  taints: "NodeUpdateNodeTaint",
  features: "NodeUpdateNodeDeclaredFeature",
  "allows resize preemption": "NodeUpdate",
} as const;

const podLabels = {
  added: "AssignedPodAdd",
  removed: "AssignedPodDelete",
  leaving: "AssignedPodDelete",
  resized: "AssignedPodUpdatePodScaleDown",
  labels: "AssignedPodUpdatePodLabel",
} as const;

/** These events do not say whether their object is new, and "volume" stands for several kinds. */
const otherLabels = {
  claim: "PersistentVolumeClaimChange",
  volume: "StorageChange",
  resourceclaim: "ResourceClaimChange",
  deviceclass: "DeviceClassChange",
  resourceslice: "ResourceSliceChange",
  namespace: "NamespaceChange",
  "*": "ForceActivate",
} as const;

export function eventLabel(event: ClusterEvent): string {
  if (event.resource === "node") return nodeLabels[event.change];
  if (event.resource !== "pod") return otherLabels[event.resource];
  // A deletion raises the generation too, as a resize does.
  return event.pod.metadata.deletionTimestamp ? podLabels.removed : podLabels[event.change];
}
