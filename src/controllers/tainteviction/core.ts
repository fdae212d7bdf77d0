// Decides when a node's NoExecute taints evict a pod
// (k8s.io/kubernetes/pkg/controller/tainteviction).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { disruptionTarget } from "../../api/rules/pods.ts";
import { tolerates } from "../../api/rules/taints.ts";
import { keyOf, pods } from "../../client/resources.ts";
import { event, type Plan, patch, remove } from "../framework/write.ts";

/** A scheduled eviction. */
export interface Eviction {
  /** The pod's UID, because it may be recreated under the same name. */
  readonly uid: string;
  /** When the pod is evicted, in milliseconds of the clock's elapsed time. */
  readonly fireAt: number;
}

/**
 * Returns the pod's eviction, or undefined if it tolerates the taints forever.
 * @param before The previous result. The toleration period starts when pod and taint are first seen
 *   together.
 */
export function nextEviction(
  before: Eviction | undefined,
  pod: coreV1.Pod,
  taints: readonly coreV1.Taint[],
  now: number,
): Eviction | undefined {
  const uid = pod.metadata.uid ?? "";
  let seconds: number | undefined;
  for (const taint of taints) {
    if (taint.effect !== "NoExecute") continue;
    // Only the first toleration that matches counts.
    const toleration = pod.spec.tolerations?.find((t) => tolerates(t, taint));
    if (!toleration) return { uid, fireAt: now };
    const limit = toleration.tolerationSeconds;
    if (limit !== undefined)
      seconds = Math.min(seconds ?? Number.POSITIVE_INFINITY, Math.max(0, limit));
  }
  if (seconds === undefined) return undefined;
  // As upstream, an eviction that is already scheduled keeps its time, even if tolerationSeconds
  // has changed since.
  return before?.uid === uid ? before : { uid, fireAt: now + seconds * 1000 };
}

export interface PodInput {
  readonly pod: coreV1.Pod | undefined;
  readonly node: coreV1.Node | undefined;
  /** The clock's elapsed time, in milliseconds. */
  readonly elapsed: number;
  /** Wall-clock time for timestamps, in milliseconds since the epoch. */
  readonly now: number;
}

const REASON = "DeletionByTaintManager";

/**
 * Whether this controller has evicted the pod. A pod that is terminating for another reason still
 * gets the DisruptionTarget condition, which a Job's `podFailurePolicy` may match.
 */
const isEvicted = ({ metadata, status }: coreV1.Pod): boolean =>
  !!metadata.deletionTimestamp &&
  !!status?.conditions?.some((c) => c.type === "DisruptionTarget" && c.reason === REASON);

/**
 * Returns the writes and the pod's scheduled eviction. `due` is the eviction from the previous
 * sync.
 */
export function processPodOnNode(
  due: Eviction | undefined,
  { pod, node, elapsed, now }: PodInput,
): Plan & { due: Eviction | undefined } {
  if (!pod || !node || isEvicted(pod)) return { due: undefined, writes: [] };
  const evictionEvent = (message: string) =>
    event(pods, pod, "Normal", "TaintManagerEviction", `${message} Pod ${keyOf(pod)}`);
  const eviction = nextEviction(due, pod, node.spec?.taints ?? [], elapsed);
  if (!eviction)
    return { due: undefined, writes: due ? [evictionEvent("Cancelling deletion of")] : [] };
  if (eviction.fireAt > elapsed)
    return { due: eviction, writes: [], requeueAfter: eviction.fireAt - elapsed };
  const condition = disruptionTarget(
    pod,
    REASON,
    "Taint manager: deleting due to NoExecute taint",
    now,
  );
  const body = { metadata: { uid: pod.metadata.uid }, status: { conditions: [condition] } };
  return {
    due: undefined,
    writes: [
      evictionEvent("Marking for deletion"),
      patch(pods, pod, "strategic", body, "status"),
      remove(pods, pod),
    ],
  };
}
