// Resets the DisruptionTarget condition of a pod that was marked for disruption but never deleted.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { timestamp } from "../../api/rules/time.ts";
import { pods } from "../../client/resources.ts";
import { type Plan, patch } from "../framework/write.ts";

/** Milliseconds within which the pod's deletion must follow the condition. */
const STALE_POD_DISRUPTION_TIMEOUT = 120_000;
const TYPE = "DisruptionTarget";

/**
 * Plans the condition's reset. Returns undefined if the condition cannot become stale, for example
 * if the kubelet set it.
 */
export function syncStalePodDisruption(pod: coreV1.Pod, now: number): Plan | undefined {
  const found = condition(pod, TYPE);
  if (
    pod.metadata.deletionTimestamp ||
    isTerminal(pod) ||
    found?.status !== "True" ||
    found.reason === "TerminationByKubelet"
  )
    return undefined;
  const left = Date.parse(found.lastTransitionTime ?? "") + STALE_POD_DISRUPTION_TIMEOUT - now;
  if (left > 0) return { writes: [], requeueAfter: left };
  const { generation } = pod.metadata;
  const observed = generation ? { observedGeneration: generation } : {};
  const conditions = [
    {
      type: TYPE,
      status: "False",
      lastTransitionTime: timestamp(now),
      reason: null,
      message: null,
      ...observed,
    },
  ];
  return {
    writes: [
      patch(
        pods,
        pod,
        "strategic",
        { metadata: { uid: pod.metadata.uid }, status: { conditions } },
        "status",
      ),
    ],
  };
}
