// Explains what Kubernetes is doing about a stopped node.
import type * as core from "../../api/gen/core/v1.ts";
import { tolerates } from "../../api/rules/taints.ts";
import { FAKE_NODE_ANNOTATION } from "../../api/rules/well-known.ts";
import { conditionOf } from "../../console/page/model/health.ts";
import { formatAge } from "../../console/page/model/text.ts";

/** The simulation sends heartbeats only for nodes that have its annotation. */
export const isStopped = ({ metadata }: core.Node): boolean =>
  metadata.annotations?.[FAKE_NODE_ANNOTATION] === undefined;

/**
 * Returns when a NoExecute taint evicts a pod, in milliseconds since the epoch, or Infinity if the
 * pod tolerates it forever.
 */
function evictionTime({ spec }: core.Pod, taint: core.Taint): number {
  const toleration = spec.tolerations?.find((candidate) => tolerates(candidate, taint));
  const seconds = toleration ? (toleration.tolerationSeconds ?? Number.POSITIVE_INFINITY) : 0;
  return Date.parse(taint.timeAdded ?? "") + 1000 * seconds;
}

/**
 * @param pods the pods on the node
 * @param now the cluster's time, in milliseconds since the epoch
 */
export function explainOutage(node: core.Node, pods: readonly core.Pod[], now: number): string {
  if (conditionOf(node, "Ready"))
    return "Kubernetes has not noticed yet. It waits 50 seconds for a heartbeat.";
  const taint = node.spec?.taints?.find(({ effect }) => effect === "NoExecute");
  if (!taint)
    return "No heartbeats. Kubernetes starts evictions one node at a time, and not at all while every node is down.";
  const remaining = pods.filter(({ metadata }) => !metadata.deletionTimestamp);
  const nextEviction = Math.min(...remaining.map((pod) => evictionTime(pod, taint)));
  if (Number.isFinite(nextEviction))
    return `Tainted as unreachable. Its pods tolerate that for another ${formatAge(now, nextEviction)}.`;
  if (remaining.length < pods.length)
    return "Its pods were evicted. They stay Terminating until the node returns.";
  return "Tainted as unreachable, so the scheduler skips it.";
}
