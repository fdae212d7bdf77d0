// Evaluates a Job's podFailurePolicy and successPolicy (k8s.io/kubernetes/pkg/controller/job,
// pod_failure_policy.go and success_policy.go).
import type * as batchV1 from "../../api/gen/batch/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { parseRanges } from "./indexes.ts";

/** Whether a terminating pod is replaced only after it has reached a terminal phase. */
export const onlyReplaceFailedPods = (job: batchV1.Job) =>
  job.spec.podReplacementPolicy === "Failed" || !!job.spec.podFailurePolicy;

/** A pod also counts as failed if it was deleted before it could succeed. */
export function isPodFailed(job: batchV1.Job, pod: coreV1.Pod): boolean {
  const phase = pod.status?.phase;
  return (
    phase === "Failed" ||
    (!onlyReplaceFailedPods(job) && phase !== "Succeeded" && !!pod.metadata.deletionTimestamp)
  );
}

export interface PodFailurePolicyMatch {
  action?: batchV1.PodFailurePolicyAction;
  /** Set if the rule fails the whole Job. */
  message?: string;
  /** Whether the failure counts toward backoffLimit and backoffLimitPerIndex. */
  countsAsFailure: boolean;
}

/** Applies the first rule that matches the failed pod. */
export function matchPodFailurePolicy(job: batchV1.Job, pod: coreV1.Pod): PodFailurePolicyMatch {
  for (const [index, rule] of (job.spec.podFailurePolicy?.rules ?? []).entries()) {
    const reason = matches(rule, pod);
    if (reason === undefined) continue;
    const { action } = rule;
    return {
      action,
      countsAsFailure: action !== "Ignore",
      ...(action === "FailJob"
        ? { message: `${reason} matching FailJob rule at index ${index}` }
        : {}),
    };
  }
  return { countsAsFailure: true };
}

function matches(rule: batchV1.PodFailurePolicyRule, pod: coreV1.Pod): string | undefined {
  const name = `${pod.metadata.namespace}/${pod.metadata.name}`;
  const { onExitCodes: codes, onPodConditions: conditions } = rule;
  if (codes) {
    for (const c of [
      ...(pod.status?.containerStatuses ?? []),
      ...(pod.status?.initContainerStatuses ?? []),
    ]) {
      const code = c.state?.terminated?.exitCode;
      if (!code || (codes.containerName !== undefined && codes.containerName !== c.name)) continue;
      if (codes.values.includes(code) === (codes.operator === "In"))
        return `Container ${c.name} for pod ${name} failed with exit code ${code}`;
    }
    return undefined;
  }
  const found = pod.status?.conditions?.find((c) =>
    conditions?.some((p) => p.type === c.type && (p.status ?? "True") === c.status),
  );
  return found && `Pod ${name} has condition ${found.type}`;
}

/** With restartPolicy OnFailure, container restarts count toward backoffLimit. */
export function pastBackoffLimitOnFailure(job: batchV1.Job, pods: readonly coreV1.Pod[]): boolean {
  if (job.spec.template.spec?.restartPolicy !== "OnFailure") return false;
  let restarts = 0;
  for (const { status } of pods) {
    if (status?.phase !== "Running" && status?.phase !== "Pending") continue;
    for (const c of [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])])
      restarts += c.restartCount ?? 0;
  }
  return restarts >= Math.max(1, job.spec.backoffLimit ?? 6);
}

/** Returns a message that names the first satisfied rule, or undefined. */
export function matchSuccessPolicy(
  job: batchV1.Job,
  succeeded: ReadonlySet<number>,
): string | undefined {
  if (succeeded.size === 0) return undefined;
  const met = (rule: batchV1.SuccessPolicyRule) => {
    const ruleIndexes =
      rule.succeededIndexes === undefined
        ? undefined
        : parseRanges(rule.succeededIndexes, job.spec.completions);
    if (ruleIndexes?.length === 0) return false;
    const counts = (index: number) =>
      !ruleIndexes || ruleIndexes.some(([first, last]) => first <= index && index <= last);
    const count = [...succeeded].filter(counts).length;
    const all = ruleIndexes?.reduce((sum, [first, last]) => sum + last - first + 1, 0);
    return count === all || (rule.succeededCount !== undefined && count >= rule.succeededCount);
  };
  const index = (job.spec.successPolicy?.rules ?? []).findIndex(met);
  return index < 0 ? undefined : `Matched rules at index ${index}`;
}
