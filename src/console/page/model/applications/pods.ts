// Why a pod does not serve, in one sentence.
import type * as core from "../../../../api/gen/core/v1.ts";
import {
  type ContainerFailure,
  containerFailures,
} from "../../../../api/rules/container-failures.ts";
import { needsAttention, podHealth } from "../health.ts";
import { reasonOf } from "../reasons.ts";
import { schedulingFailureOf } from "./claims.ts";
import type { Context } from "./context.ts";
import type { Finding } from "./diagram.ts";

/** Milliseconds that a pod may take to start, or to go after its grace period, without a mark. */
const SETTLING_TIME = 30_000;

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
  const health = podHealth(pod, now);
  if (!needsAttention(health)) return undefined;
  const { label } = health;
  const { creationTimestamp = "", deletionTimestamp } = pod.metadata;
  const isRecent = now - Date.parse(deletionTimestamp ?? creationTimestamp) < SETTLING_TIME;
  if (deletionTimestamp) {
    const awaited = pod.metadata.finalizers?.join(", ") || "its containers to stop";
    const message = `Pod ${pod.metadata.name} is being deleted, and waits for ${awaited}`;
    return isRecent ? undefined : { tone: "busy", label, message };
  }
  const unscheduled = schedulingFailureOf(pod);
  if (unscheduled) {
    // The scheduler goes on about preemption.
    const message = `The pod cannot be scheduled: ${unscheduled.split(". ")[0]}`;
    return { tone: label === "SchedulingGated" ? "busy" : "bad", label, message };
  }
  const warnings = context.eventsOf(pod).filter(({ reason }) => reason !== "FailedScheduling");
  const hasFailed = health.tone === "bad" || warnings.length > 0;
  if (isRecent && !hasFailed && !health.detail) return undefined;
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
