// Why a pod does not serve, in one sentence.
import type * as core from "../../../../api/gen/core/v1.ts";
import {
  type ContainerFailure,
  containerFailures,
} from "../../../../api/rules/container-failures.ts";
import { needsAttention } from "../health.ts";
import { reasonOf } from "../reasons.ts";
import { isRecent } from "../settling.ts";
import { schedulingFailureOf } from "./claims.ts";
import type { Context } from "./context.ts";
import type { Finding } from "./diagram.ts";
import { healthInRollout } from "./slow-start.ts";

/** The scheduler's reasons that end by themselves, while a node or a volume becomes ready. */
const PASSING_OBSTACLE = /not-ready|unreachable|unbound immediate|no nodes available/;

/** Whether a new pod only waits for its place, which may be that of a pod that is stopping. */
function awaitsItsTurn(context: Context, pod: core.Pod): boolean {
  const failure = schedulingFailureOf(pod);
  if (!failure || !isRecent(pod.metadata.creationTimestamp, context.snapshot.now)) return false;
  const siblings = context.workloadOf(pod)?.pods ?? [];
  return (
    PASSING_OBSTACLE.test(failure) || siblings.some(({ metadata }) => metadata.deletionTimestamp)
  );
}

function describeFailure(
  { container, description, messages, log }: ContainerFailure,
  warnings: readonly core.Event[],
): string {
  // A readiness probe restarts nothing.
  const relevant = description.endsWith("not ready")
    ? /^(Readiness|Startup) probe/
    : /^(Liveness|Startup) probe/;
  const probe = warnings.find(
    ({ message = "", involvedObject: { fieldPath } }) =>
      relevant.test(message) && (!fieldPath || fieldPath.endsWith(`{${container}}`)),
  );
  const detail = log ? probe?.message?.replace(/:\s*$/, "") : messages[0];
  return `Container ${container} ${description}${detail ? `: ${detail}` : ""}`;
}

/** Undefined for a pod that is healthy, or is only starting or stopping. */
export function podProblem(context: Context, pod: core.Pod): Finding | undefined {
  const { now } = context.snapshot;
  const health = healthInRollout(context, pod);
  if (!needsAttention(health) || awaitsItsTurn(context, pod)) return undefined;
  const { label } = health;
  if (pod.metadata.deletionTimestamp) {
    const awaited = pod.metadata.finalizers?.join(", ") || "its containers to stop";
    const message = `Pod ${pod.metadata.name} is being deleted, and waits for ${awaited}`;
    return { tone: "busy", label, message };
  }
  const unscheduled = schedulingFailureOf(pod);
  if (unscheduled) {
    // The scheduler goes on about preemption.
    const message = `The pod cannot be scheduled: ${unscheduled.split(". ")[0]}`;
    return { tone: label === "SchedulingGated" ? "busy" : "bad", label, message };
  }
  const warnings = context.eventsOf(pod).filter(({ reason }) => reason !== "FailedScheduling");
  const hasFailed = health.tone === "bad" || label === "Not ready" || warnings.length > 0;
  const [failure] = containerFailures(pod, now);
  const init = pod.status?.initContainerStatuses?.findLast(({ state }) => state?.running);
  if (!failure && init && label.startsWith("Init:"))
    return {
      tone: "busy",
      label: "Initializing",
      message: `Init container ${init.name} has not finished`,
    };
  return {
    tone: hasFailed && label !== "Restarted" ? "bad" : "busy",
    label,
    message: failure
      ? describeFailure(failure, warnings)
      : reasonOf("pods", pod, health, { pods: [], warnings, now }),
  };
}
