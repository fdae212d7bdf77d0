// Validates a Job's status and its transitions. Third-party controllers write it too
// (spec.managedBy).
import type * as batch from "../gen/batch/v1.ts";
import { condition } from "../rules/conditions.ts";
import { type Errors, IMMUTABLE } from "./errors.ts";
import { countIndexes } from "./job.ts";

const hasTrueCondition = (job: batch.Job, type: string): boolean =>
  job.status?.conditions?.some((c) => c.type === type && c.status === "True") ?? false;

/** Reports invalid conditions. As upstream, the error shows no value. */
const reportConditions = (errors: Errors, why: string) =>
  errors.list.push({
    reason: "FieldValueInvalid",
    field: "status.conditions",
    message: `Invalid value: ${why}`,
  });

const exclusiveConditions = [
  ["Complete", "Failed"],
  ["Complete", "FailureTarget"],
  ["SuccessCriteriaMet", "Failed"],
  ["SuccessCriteriaMet", "FailureTarget"],
] as const;

/** Each terminal condition, and the interim condition that it requires. */
const interimConditions = [
  ["Failed", "FailureTarget"],
  ["Complete", "SuccessCriteriaMet"],
] as const;

function validateConditions(job: batch.Job, old: batch.Job, errors: Errors): void {
  for (const [one, other] of exclusiveConditions)
    if (hasTrueCondition(job, one) && hasTrueCondition(job, other))
      reportConditions(errors, `cannot set ${one}=True and ${other}=true conditions`);
  for (const [end, before] of interimConditions)
    if (hasTrueCondition(job, end) && !hasTrueCondition(job, before))
      reportConditions(
        errors,
        `cannot set ${end}=True condition without the ${before}=true condition`,
      );
  if (
    job.spec.successPolicy &&
    hasTrueCondition(job, "Complete") &&
    !hasTrueCondition(job, "SuccessCriteriaMet")
  )
    reportConditions(
      errors,
      "cannot set Complete=True for Job with SuccessPolicy unless SuccessCriteriaMet=True",
    );
  const isRevoked = (type: string) => hasTrueCondition(old, type) && !hasTrueCondition(job, type);
  for (const type of ["Failed", "Complete", "FailureTarget"].filter(isRevoked))
    reportConditions(errors, `cannot disable the terminal ${type}=True condition`);
  if (isRevoked("SuccessCriteriaMet"))
    reportConditions(errors, "cannot disable the SuccessCriteriaMet=True condition");
}

function validateTimes(job: batch.Job, old: batch.Job, errors: Errors): void {
  const [{ startTime, completionTime }, before] = [job.status ?? {}, old.status ?? {}];
  const at = "status.completionTime";
  if (hasTrueCondition(job, "Complete")) {
    if (!completionTime) errors.required(at, "completionTime is required for Complete jobs");
  } else if (completionTime)
    errors.invalid(
      at,
      completionTime,
      "cannot set completionTime when there is no Complete=True condition",
    );
  if (completionTime && startTime && completionTime < startTime)
    errors.invalid(at, completionTime, "must be equal to or after `startTime`");
  if (completionTime && before.completionTime && completionTime !== before.completionTime)
    errors.invalid(at, completionTime, IMMUTABLE);
  const resumes =
    hasTrueCondition(old, "Suspended") && condition(job, "Suspended")?.status === "False";
  if (before.startTime && startTime !== before.startTime && !job.spec.suspend && !resumes)
    if (errors.gates.has("JobStartTimeImmutableError"))
      errors.invalid(
        "status.startTime",
        startTime,
        "field is immutable for unsuspended job once set",
      );
    else errors.required("status.startTime", "startTime cannot be removed for unsuspended job");
}

function validateUncountedPods(
  { uncountedTerminatedPods: uncounted }: batch.JobStatus,
  errors: Errors,
): void {
  const seen = new Set<string>();
  for (const list of ["succeeded", "failed"] as const)
    uncounted?.[list]?.forEach((uid, i) => {
      const at = `status.uncountedTerminatedPods.${list}[${i}]`;
      if (!uid) errors.invalid(at, uid, "must not be empty");
      else if (seen.has(uid)) errors.duplicate(at, uid);
      seen.add(uid);
    });
}

function validateCounters(
  { spec, status = {} }: batch.Job,
  { status: before = {} }: batch.Job,
  errors: Errors,
): void {
  for (const name of ["active", "succeeded", "failed", "ready", "terminating"] as const)
    errors.nonNegative(`status.${name}`, status[name]);
  if (status.ready !== undefined && status.ready > (status.active ?? 0))
    errors.invalid("status.ready", status.ready, "cannot set more ready pods than active");
  validateUncountedPods(status, errors);
  // An elastic indexed Job that is scaled down stops counting the removed indexes.
  const isElastic = spec.completionMode === "Indexed" && spec.completions === spec.parallelism;
  for (const name of isElastic ? (["failed"] as const) : (["failed", "succeeded"] as const))
    if ((status[name] ?? 0) < (before[name] ?? 0))
      errors.invalid(`status.${name}`, status[name] ?? 0, `cannot decrease the ${name} counter`);
}

function validateFinishedJob({ spec, status = {} }: batch.Job, errors: Errors): void {
  for (const name of ["active", "terminating"] as const)
    if ((status[name] ?? 0) > 0)
      errors.invalid(`status.${name}`, status[name], `${name}>0 is invalid for finished job`);
  if (!status.startTime && !(spec.suspend && spec.completions === 0))
    errors.required("status.startTime", "startTime is required for finished job");
  const uncounted = status.uncountedTerminatedPods;
  if (uncounted?.failed?.length || uncounted?.succeeded?.length)
    errors.invalid("status.uncountedTerminatedPods", uncounted, "must be empty for finished job");
}

function validateIndexes({ spec, status = {} }: batch.Job, errors: Errors): void {
  const { completedIndexes, failedIndexes } = status;
  if (completedIndexes && spec.completionMode !== "Indexed")
    errors.invalid(
      "status.completedIndexes",
      completedIndexes,
      "cannot set non-empty completedIndexes when non-indexed completion mode",
    );
  if (failedIndexes !== undefined && spec.backoffLimitPerIndex === undefined)
    errors.invalid(
      "status.failedIndexes",
      failedIndexes,
      "cannot set non-null failedIndexes when backoffLimitPerIndex is null",
    );
  const before = errors.list.length;
  for (const [name, text] of Object.entries({ completedIndexes, failedIndexes })) {
    try {
      const isCounted = name === "completedIndexes" || spec.backoffLimitPerIndex !== undefined;
      if (text && isCounted && spec.completions !== undefined) countIndexes(text, spec.completions);
    } catch (error) {
      errors.invalid(`status.${name}`, text, `error parsing ${name}: ${(error as Error).message}`);
    }
  }
  if (
    errors.list.length > before ||
    spec.completions === undefined ||
    !completedIndexes ||
    !failedIndexes
  )
    return;
  const commonIndex = firstCommonIndex(completedIndexes, failedIndexes);
  if (commonIndex !== undefined)
    errors.invalid(
      "status.failedIndexes",
      failedIndexes,
      `failedIndexes and completedIndexes overlap at index: ${commonIndex}`,
    );
}

/** The lowest index that two valid index lists share. */
function firstCommonIndex(one: string, other: string): number | undefined {
  const spans = `${one},${other}`.split(",").map((part) => part.split("-").map(Number));
  spans.sort((a, b) => a[0]! - b[0]!);
  return spans.find(([first], i) => i > 0 && first! <= spans[i - 1]!.at(-1)!)?.[0];
}

export function validateJobStatusUpdate(job: batch.Job, old: batch.Job, errors: Errors): void {
  validateConditions(job, old, errors);
  validateTimes(job, old, errors);
  validateCounters(job, old, errors);
  if (hasTrueCondition(job, "Complete") || hasTrueCondition(job, "Failed"))
    validateFinishedJob(job, errors);
  validateIndexes(job, errors);
}
