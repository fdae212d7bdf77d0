// Validates the spec of Jobs and of CronJobs' templates
// (k8s.io/kubernetes/pkg/apis/batch/validation).

import { duplicateIndexes } from "../equal.ts";
import type * as batch from "../gen/batch/v1.ts";
import { qualifiedName } from "../names.ts";
import { conditionStatuses } from "./conditions.ts";
import type { Errors } from "./errors.ts";
import { validateDomainPrefixedPath } from "./paths.ts";
import { validatePodTemplate } from "./pod.ts";

type Spec = batch.JobSpec;

/**
 * Above this many completions, a Job with backoffLimitPerIndex has parallelism and maxFailedIndexes
 * capped at HIGH_COMPLETIONS_LIMIT.
 */
const COMPLETIONS_SOFT_LIMIT = 100_000;

const HIGH_COMPLETIONS_LIMIT = 10_000;
const MAX_INDEXES_TEXT = 64 * 1024;

export function validateJobSpec(spec: Spec, field: string, errors: Errors): void {
  for (const key of [
    "parallelism",
    "completions",
    "activeDeadlineSeconds",
    "backoffLimit",
    "ttlSecondsAfterFinished",
    "backoffLimitPerIndex",
    "maxFailedIndexes",
  ] as const)
    errors.nonNegative(`${field}.${key}`, spec[key]);
  if (spec.maxFailedIndexes !== undefined && spec.backoffLimitPerIndex === undefined)
    errors.required(`${field}.backoffLimitPerIndex`, "when maxFailedIndexes is specified");
  if (spec.managedBy !== undefined) validateManagedBy(spec.managedBy, `${field}.managedBy`, errors);
  if (spec.completionMode === "Indexed") validateIndexedJob(spec, field, errors);
  else {
    const isKnown = (spec.completionMode ?? "NonIndexed") === "NonIndexed";
    for (const key of isKnown
      ? (["backoffLimitPerIndex", "maxFailedIndexes", "successPolicy"] as const)
      : (["successPolicy"] as const))
      if (spec[key] !== undefined)
        errors.invalid(`${field}.${key}`, spec[key], "requires indexed completion mode");
  }
  if (spec.podFailurePolicy)
    validatePodFailurePolicy(
      spec,
      spec.podFailurePolicy,
      `${field}.podFailurePolicy.rules`,
      errors,
    );
  if (spec.podFailurePolicy && (spec.podReplacementPolicy ?? "Failed") !== "Failed") {
    errors.notSupported(`${field}.podReplacementPolicy`, spec.podReplacementPolicy, ["Failed"]);
    errors.skip(`${field}.podReplacementPolicy`);
  }
  validatePodTemplate(spec.template, `${field}.template`, errors);
  const at = `${field}.template.spec.restartPolicy`;
  const policy = spec.template?.spec?.restartPolicy || "Always";
  if (policy === "Always") errors.required(at, 'valid values: "OnFailure", "Never"');
  else if (policy !== "OnFailure" && policy !== "Never")
    errors.notSupported(at, policy, ["OnFailure", "Never"], true);
  else if (spec.podFailurePolicy && policy !== "Never")
    errors.invalid(at, policy, 'only "Never" is supported when podFailurePolicy is specified');
}

export const jobSpecWarnings = (
  { completionMode, completions = 0, parallelism = 0 }: Spec,
  field: string,
): string[] =>
  completionMode === "Indexed" &&
  completions > COMPLETIONS_SOFT_LIMIT &&
  parallelism > HIGH_COMPLETIONS_LIMIT
    ? [
        `${field}: In Indexed Jobs with a number of completions higher than 10^5 and a parallelism higher than 10^4, Kubernetes might not be able to track completedIndexes when a big number of indexes fail`,
      ]
    : [];

function validateManagedBy(name: string, field: string, errors: Errors): void {
  validateDomainPrefixedPath(name, field, errors);
  if (name.length > 63) errors.tooLong(field, 63);
}

function validateIndexedJob(spec: Spec, field: string, errors: Errors): void {
  const { completions, maxFailedIndexes, backoffLimitPerIndex } = spec;
  const atMost = (key: "parallelism" | "maxFailedIndexes", max: number, when = "") => {
    if ((spec[key] ?? 0) > max)
      errors.invalid(`${field}.${key}`, spec[key], `must be less than or equal to ${max}${when}`);
  };
  if (completions === undefined)
    errors.required(`${field}.completions`, "when completion mode is Indexed");
  atMost("parallelism", COMPLETIONS_SOFT_LIMIT, " when completion mode is Indexed");
  if (completions !== undefined && maxFailedIndexes !== undefined && maxFailedIndexes > completions)
    errors.invalid(
      `${field}.maxFailedIndexes`,
      maxFailedIndexes,
      "must be less than or equal to completions",
    );
  atMost("maxFailedIndexes", COMPLETIONS_SOFT_LIMIT);
  if ((completions ?? 0) > COMPLETIONS_SOFT_LIMIT && backoffLimitPerIndex !== undefined) {
    const when = ` when completions are above ${COMPLETIONS_SOFT_LIMIT} and used with backoff limit per index`;
    if (maxFailedIndexes === undefined)
      errors.required(
        `${field}.maxFailedIndexes`,
        `must be specified when completions is above ${COMPLETIONS_SOFT_LIMIT}`,
      );
    atMost("parallelism", HIGH_COMPLETIONS_LIMIT, when);
    atMost("maxFailedIndexes", HIGH_COMPLETIONS_LIMIT, when);
  }
  if (spec.successPolicy)
    validateSuccessPolicy(
      spec.successPolicy,
      completions ?? 0,
      `${field}.successPolicy.rules`,
      errors,
    );
}

/** A required list is null if it was omitted. */
const rulesOf = <T>({ rules }: { readonly rules?: readonly T[] | null }): readonly T[] =>
  rules ?? [];

function validateSuccessPolicy(
  policy: batch.SuccessPolicy,
  completions: number,
  field: string,
  errors: Errors,
): void {
  const rules = rulesOf(policy);
  if (rules.length === 0)
    errors.required(
      field,
      "at least one rules must be specified when the successPolicy is specified",
    );
  if (rules.length > 20) errors.tooMany(field, rules.length, 20);
  for (const [i, { succeededIndexes: indexes, succeededCount: count }] of rules.entries()) {
    const at = `${field}[${i}]`;
    if (indexes === undefined && count === undefined)
      errors.required(at, "at least one of succeededCount or succeededIndexes must be specified");
    if ((indexes?.length ?? 0) > MAX_INDEXES_TEXT)
      errors.tooLong(`${at}.succeededIndexes`, MAX_INDEXES_TEXT);
    let total = 0;
    try {
      total = countIndexes(indexes ?? "", completions);
    } catch (error) {
      errors.invalid(
        `${at}.succeededIndexes`,
        indexes,
        `error parsing succeededIndexes: ${(error as Error).message}`,
      );
    }
    if (count === undefined) continue;
    errors.nonNegative(`${at}.succeededCount`, count);
    const atMost = (max: number, what: string) => {
      if (count > max)
        errors.invalid(
          `${at}.succeededCount`,
          count,
          `must be less than or equal to ${max} (the number of ${what})`,
        );
    };
    atMost(completions, "specified completions");
    if (indexes !== undefined) atMost(total, "indexes in the specified succeededIndexes field");
  }
}

/**
 * Counts the indexes in an interval list: "1,3-5,7" has 5. Throws a RangeError with upstream's
 * text.
 */
export function countIndexes(text: string, completions: number): number {
  let last = -1;
  let total = 0;
  for (const part of text === "" ? [] : text.split(",")) {
    const limits = part.split("-");
    if (limits.length > 2)
      throw new RangeError(
        `the fragment ${JSON.stringify(part)} violates the requirement that an index interval can have at most two parts separated by '-'`,
      );
    const numbers = limits.map((limit) => {
      if (!/^\d+$/.test(limit))
        throw new RangeError(
          `cannot convert string to integer for index: ${JSON.stringify(limit)}`,
        );
      if (Number(limit) >= completions)
        throw new RangeError(`too large index: ${JSON.stringify(limit)}`);
      return Number(limit);
    });
    for (const n of numbers) {
      if (n <= last) throw new RangeError(`non-increasing order, previous: ${last}, current: ${n}`);
      last = n;
    }
    total += last - numbers[0]! + 1;
  }
  return total;
}

function validatePodFailurePolicy(
  spec: Spec,
  policy: batch.PodFailurePolicy,
  field: string,
  errors: Errors,
): void {
  const rules = rulesOf(policy);
  if (rules.length > 20) errors.tooMany(field, rules.length, 20);
  const pod = spec.template?.spec;
  const names = [...(pod?.containers ?? []), ...(pod?.initContainers ?? [])].map((c) => c.name);
  for (const [i, rule] of rules.entries()) {
    const at = `${field}[${i}]`;
    const { onExitCodes: codes, onPodConditions: conditions = [] } = rule;
    if (!rule.action)
      errors.required(`${at}.action`, 'valid values: ["Count" "FailIndex" "FailJob" "Ignore"]');
    if (rule.action === "FailIndex" && spec.backoffLimitPerIndex === undefined)
      errors.invalid(`${at}.action`, rule.action, "requires the backoffLimitPerIndex to be set");
    if (codes) validateExitCodes(codes, names, `${at}.onExitCodes`, errors);
    if (conditions.length > 20) errors.tooMany(`${at}.onPodConditions`, conditions.length, 20);
    for (const [j, c] of conditions.entries()) {
      errors.invalidEach(`${at}.onPodConditions[${j}].type`, c.type, qualifiedName(c.type));
      if (!c.status && !errors.gates.has("CronJobConditionDefault"))
        errors.required(
          `${at}.onPodConditions[${j}].status`,
          'valid values: ["False" "True" "Unknown"]',
        );
      else if (c.status && !conditionStatuses.includes(c.status))
        errors.notSupported(`${at}.onPodConditions[${j}].status`, c.status, conditionStatuses);
    }
    if (codes && conditions.length > 0)
      errors.invalid(at, rule, "specifying both OnExitCodes and OnPodConditions is not supported");
    if (!codes && conditions.length === 0)
      errors.invalid(at, rule, "specifying one of OnExitCodes and OnPodConditions is required");
  }
}

function validateExitCodes(
  codes: batch.PodFailurePolicyOnExitCodesRequirement,
  names: readonly string[],
  field: string,
  errors: Errors,
): void {
  const { operator, containerName } = codes;
  const values = codes.values ?? [];
  if (!operator) errors.required(`${field}.operator`, 'valid values: ["In" "NotIn"]');
  if (containerName !== undefined && !names.includes(containerName))
    errors.invalid(
      `${field}.containerName`,
      containerName,
      "must be one of the container or initContainer names in the pod template",
    );
  const at = `${field}.values`;
  if (values.length === 0) errors.invalid(at, values, "at least one value is required");
  if (values.length > 255) errors.tooMany(at, values.length, 255);
  const repeated = duplicateIndexes(values);
  for (const [i, value] of values.entries()) {
    if (operator === "In" && value === 0)
      errors.invalid(`${at}[${i}]`, value, "must not be 0 for the In operator");
    if (repeated.has(i)) errors.duplicate(`${at}[${i}]`, value);
  }
  if (values.some((value, i) => i > 0 && values[i - 1]! > value))
    errors.invalid(at, values, "must be ordered");
}
