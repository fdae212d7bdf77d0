// Selects the pods to garbage collect (k8s.io/kubernetes/pkg/controller/podgc).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { isTerminal } from "../../api/rules/pods.ts";

export interface PodGcInput {
  /** At least those that are terminated, being deleted, or on a missing node. */
  pods: readonly coreV1.Pod[];
  nodes: readonly coreV1.Node[];
  /** Finished pods to keep; 0 keeps all. */
  threshold: number;
  /**
   * When each missing node was first noticed, in milliseconds. `selectPodsToDelete` updates the
   * map.
   */
  nodeMissingSince: Map<string, number>;
  now: number;
}

/** Milliseconds for which a node must be missing before its pods are deleted. */
export const QUARANTINE_TIME = 40_000;
const OUT_OF_SERVICE = "node.kubernetes.io/out-of-service";

export interface PodToDelete {
  pod: coreV1.Pod;
  reason: "orphaned" | "terminated" | "unscheduled" | "out-of-service";
}

/**
 * Selects the pods to delete. `nodesToVerify` lists the nodes whose absence must first be confirmed
 * with the API server.
 */
export function selectPodsToDelete(input: PodGcInput): {
  toDelete: PodToDelete[];
  nodesToVerify: string[];
} {
  const toDelete = new Map<coreV1.Pod, PodToDelete>();
  const nodes = new Map(input.nodes.map((n) => [n.metadata.name ?? "", n]));
  const nodesToVerify = new Set<string>();
  const missingNodes = new Set<string>();
  const finished: coreV1.Pod[] = [];
  for (const pod of input.pods) {
    const nodeName = pod.spec.nodeName;
    if (isTerminal(pod) && !pod.metadata.deletionTimestamp) finished.push(pod);
    if (!nodeName) {
      if (pod.metadata.deletionTimestamp) toDelete.set(pod, { pod, reason: "unscheduled" });
      continue;
    }
    const node = nodes.get(nodeName);
    if (!node) {
      missingNodes.add(nodeName);
      const since = input.nodeMissingSince.get(nodeName);
      if (since === undefined) input.nodeMissingSince.set(nodeName, input.now);
      else if (input.now - since >= QUARANTINE_TIME) {
        nodesToVerify.add(nodeName);
        toDelete.set(pod, { pod, reason: "orphaned" });
      }
    } else if (
      pod.metadata.deletionTimestamp &&
      !isReady(node) &&
      node.spec?.taints?.some((t) => t.key === OUT_OF_SERVICE)
    ) {
      toDelete.set(pod, { pod, reason: "out-of-service" });
    }
  }
  for (const name of [...input.nodeMissingSince.keys()])
    if (!missingNodes.has(name)) input.nodeMissingSince.delete(name);
  const excess = input.threshold > 0 ? finished.length - input.threshold : 0;
  if (excess > 0) {
    const createdAt = (p: coreV1.Pod) => Date.parse(p.metadata.creationTimestamp ?? "") || 0;
    const evicted = (p: coreV1.Pod) => (p.status?.reason === "Evicted" ? 0 : 1);
    finished.sort(
      (a, b) =>
        evicted(a) - evicted(b) ||
        createdAt(a) - createdAt(b) ||
        ((a.metadata.name ?? "") < (b.metadata.name ?? "") ? -1 : 1),
    );
    for (const pod of finished.slice(0, excess))
      if (!toDelete.has(pod)) toDelete.set(pod, { pod, reason: "terminated" });
  }
  return { toDelete: [...toDelete.values()], nodesToVerify: [...nodesToVerify] };
}
