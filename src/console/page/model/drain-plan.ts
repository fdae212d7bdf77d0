// What `kubectl drain --ignore-daemonsets` does with each pod of a node.
import type * as core from "../../../api/gen/core/v1.ts";
import { isFinished } from "./health.ts";

export interface DrainOptions {
  /** --force: evict pods that no controller would replace. */
  force: boolean;
  /** --delete-emptydir-data */
  deleteEmptyDirData: boolean;
}

/** One blocked pod prevents the whole drain. */
export type DrainStep = { action: "evict" } | { action: "skip" | "block"; reason: string };

/** @param daemonSets the "namespace/name" keys of the existing DaemonSets */
export function drainStep(
  pod: core.Pod,
  daemonSets: ReadonlySet<string>,
  { force, deleteEmptyDirData }: DrainOptions,
): DrainStep {
  const { namespace, annotations = {}, ownerReferences = [] } = pod.metadata;
  if ("kubernetes.io/config.mirror" in annotations) return { action: "skip", reason: "static pod" };
  if (isFinished(pod)) return { action: "evict" };
  const owner = ownerReferences.find(({ controller }) => controller);
  const isDaemon = owner?.kind === "DaemonSet";
  if (isDaemon && daemonSets.has(`${namespace}/${owner.name}`))
    return { action: "skip", reason: "DaemonSet pod" };
  if (!deleteEmptyDirData && pod.spec.volumes?.some(({ emptyDir }) => emptyDir))
    return { action: "block", reason: "has emptyDir data" };
  if (!force && (!owner || isDaemon)) return { action: "block", reason: "has no controller" };
  return { action: "evict" };
}
