// Judges the volume bindings that a pod waits for (upstream's checkBindings).
import type * as core from "../api/gen/core/v1.ts";
import { volumeAnnotations, volumeMatchesNode } from "../api/rules/volumes.ts";
import { keyOf } from "../client/resources.ts";
import type { Lister } from "../client/store.ts";
import { isOlder } from "./framework/is-older.ts";
import type { BindingInfo } from "./volumes.ts";

export interface PodBindings {
  readonly pod: core.Pod;
  readonly node: string;
  readonly bindings: readonly BindingInfo[];
}

interface Caches {
  readonly pods: { readonly lister: Lister<core.Pod> };
  readonly nodes: { readonly lister: Lister<core.Node> };
  readonly pvcs: { readonly lister: Lister<core.PersistentVolumeClaim> };
  readonly volumes: { readonly lister: Lister<core.PersistentVolume> };
}

/** After a failure, the pod must be scheduled again. */
type Progress = "bound" | "waiting" | { readonly failure: string };

/** The bindings have their objects as the scheduler wrote them. */
export function bindingProgress({ pod, node, bindings }: PodBindings, caches: Caches): Progress {
  const nodeObject = caches.nodes.lister.get(node);
  if (!nodeObject) return { failure: `failed to get node "${node}": node "${node}" not found` };
  if (caches.pods.lister.get(keyOf(pod))?.metadata.uid !== pod.metadata.uid)
    return { failure: "pod does not exist any more" };
  const all = bindings.map((binding) => progressOf(binding, nodeObject, caches));
  const failed = all.find((progress) => typeof progress === "object");
  return failed ?? (all.includes("waiting") ? "waiting" : "bound");
}

function progressOf(written: BindingInfo, node: core.Node, { pvcs, volumes }: Caches): Progress {
  const key = keyOf(written.claim);
  const claim = pvcs.lister.get(key);
  if (
    !claim ||
    claim.metadata.uid !== written.claim.metadata.uid ||
    claim.metadata.deletionTimestamp
  )
    return { failure: `claim ${key} was deleted` };
  const { annotations, name } = claim.metadata;
  if (written.volume) {
    const volumeName = written.volume.metadata.name!;
    const reserved = volumes.lister.get(volumeName);
    if (!reserved) return { failure: `pv "${volumeName}" was deleted` };
    if (isOlder(reserved, written.volume)) return "waiting";
    if (reserved.spec.claimRef?.uid !== claim.metadata.uid)
      return { failure: `ClaimRef got reset for pv "${volumeName}"` };
  } else {
    if (isOlder(claim, written.claim)) return "waiting";
    // A provisioner removes the annotation to ask for another node.
    if (!annotations) return { failure: `selectedNode annotation reset for PVC "${name}"` };
    if (annotations[volumeAnnotations.selectedNode] !== node.metadata.name)
      return { failure: `provisioning failed for PVC "${name}"` };
  }
  const volume = volumes.lister.get(claim.spec.volumeName ?? "");
  if (!volume) return "waiting";
  if (!volumeMatchesNode(volume, node))
    return {
      failure: `pv "${volume.metadata.name}" node affinity doesn't match node "${node.metadata.name}": no matching NodeSelectorTerms`,
    };
  const isComplete = annotations?.[volumeAnnotations.bindCompleted] !== undefined;
  return isComplete && claim.status?.phase === "Bound" ? "bound" : "waiting";
}
