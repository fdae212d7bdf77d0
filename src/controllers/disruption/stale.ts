// Resets the DisruptionTarget condition of a pod whose deletion never followed.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { timestamp } from "../../api/rules/time.ts";
import { pods } from "../../client/resources.ts";
import { type Plan, patch } from "../framework/write.ts";

/** Milliseconds within which the pod's deletion must follow the condition. */
const STALE_POD_DISRUPTION_TIMEOUT = 120_000;
const TYPE = "DisruptionTarget";

/** Returns undefined unless the condition can become stale. A condition that the kubelet set never does. */
export function syncStalePodDisruption(pod: coreV1.Pod, now: number): Plan | undefined {
  const found = condition(pod, TYPE);
  if (pod.metadata.deletionTimestamp || isTerminal(pod) || found?.status !== "True" || found.reason === "TerminationByKubelet")
    return undefined;
  const left = Date.parse(found.lastTransitionTime ?? "") + STALE_POD_DISRUPTION_TIMEOUT - now;
  if (left > 0) return { writes: [], requeueAfter: left };
  const { generation } = pod.metadata;
  const observed = generation ? { observedGeneration: generation } : {};
  const conditions = [{ type: TYPE, status: "False", lastTransitionTime: timestamp(now), reason: null, message: null, ...observed }];
  return { writes: [patch(pods, pod, "strategic", { metadata: { uid: pod.metadata.uid }, status: { conditions } }, "status")] };
}
