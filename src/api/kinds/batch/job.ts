import { defaultPodTemplate } from "../../defaults/pod.ts";
import { deepEqual } from "../../equal.ts";
import type { FeatureGates } from "../../features/gates.ts";
import type * as batch from "../../gen/batch/v1.ts";
import type { PodSpec } from "../../gen/core/v1.ts";
import { dns1123Label } from "../../names.ts";
import {
  age,
  ageColumn,
  containerCells,
  humanDuration,
  name,
  nameColumn,
  printerNow,
  text,
  wide,
} from "../../printers/column.ts";
import { condition } from "../../rules/conditions.ts";
import { formatLabelSelector, labelSelectorAsSelector } from "../../rules/selectors.ts";
import { withoutEmptyFields } from "../../validation/empty-fields.ts";
import { type Errors, IMMUTABLE } from "../../validation/errors.ts";
import { jobSpecWarnings, validateJobSpec } from "../../validation/job.ts";
import { validateJobStatusUpdate } from "../../validation/job-status.ts";
import { validateLabelSelector } from "../../validation/meta.ts";
import { withoutNodeConstraints } from "../../validation/pod-update.ts";
import { nameWarnings } from "../../warnings/names.ts";
import type { Rules } from "../model/kind.ts";

function defaultJobSpec(spec: batch.JobSpec, gates: FeatureGates): void {
  if (spec.completions === undefined && spec.parallelism === undefined) spec.completions = 1;
  spec.parallelism ??= 1;
  spec.backoffLimit ??= spec.backoffLimitPerIndex !== undefined ? 2 ** 31 - 1 : 6;
  spec.completionMode ??= "NonIndexed";
  spec.suspend ??= false;
  spec.manualSelector ??= false;
  spec.podReplacementPolicy ??= spec.podFailurePolicy ? "Failed" : "TerminatingOrFailed";
  defaultJobTemplate(spec, gates);
}

/**
 * Applies the defaults that Jobs share with a CronJob's jobTemplate. The remaining defaults are
 * applied when the Job is created.
 */
export function defaultJobTemplate(spec: batch.JobSpec | undefined, gates: FeatureGates): void {
  for (const rule of spec?.podFailurePolicy?.rules ?? [])
    for (const p of rule.onPodConditions ?? []) p.status ||= "True";
  defaultPodTemplate(spec?.template, gates);
}

/**
 * Validates and returns the generated controller-uid and job-name pod labels of a Job that does not
 * set manualSelector.
 */
function validateGeneratedLabels(
  { metadata, spec }: batch.Job,
  old: batch.Job | undefined,
  errors: Errors,
): Record<string, string> {
  const { uid = "", name = "" } = metadata;
  const prefixed = {
    "batch.kubernetes.io/controller-uid": uid,
    "batch.kubernetes.io/job-name": name,
  };
  // Jobs from before 1.27 have only the labels without a prefix.
  const isPrefixed =
    !old ||
    Object.keys(prefixed).every((key) => old.spec.template?.metadata?.labels?.[key] !== undefined);
  const generated = { "controller-uid": uid, "job-name": name, ...(isPrefixed && prefixed) };
  const labels = spec.template?.metadata?.labels;
  for (const [key, value] of Object.entries(generated)) {
    const field = `spec.template.metadata.labels[${key}]`;
    if (labels?.[key] === undefined) {
      // A missing label is an error only on update, because the API server adds missing labels on
      // create.
      if (old) errors.required(field, `must be '${value}'`);
    } else if (labels[key] !== value) errors.invalid(field, labels, `must be '${value}'`);
  }
  return generated;
}

function validateSelector(job: batch.Job, old: batch.Job | undefined, errors: Errors): void {
  const { selector: given, manualSelector, template } = job.spec;
  const generated =
    given &&
    !manualSelector &&
    !(old && errors.gates.has("JobLabelsCheckedOnCreateOnly")) &&
    validateGeneratedLabels(job, old, errors);
  if (!given) errors.required("spec.selector");
  const before = errors.list.length;
  validateLabelSelector(given, "spec.selector", errors);
  if (errors.list.length > before) return;
  const matches = (labels: Record<string, string> | undefined): boolean =>
    !!given && labelSelectorAsSelector(given).matches(labels);
  if (generated && !matches(generated))
    errors.invalid("spec.selector", given, "`selector` not auto-generated");
  const labels = template?.metadata?.labels;
  if (!matches(labels))
    errors.invalid(
      "spec.template.metadata.labels",
      labels ?? {},
      "`selector` does not match template `labels`",
    );
}

/**
 * The template without its scheduling directives, which a queue controller may change while the Job
 * is suspended.
 */
const withoutScheduling = ({
  metadata,
  spec,
}: batch.JobSpec["template"] = {}): batch.JobSpec["template"] => ({
  metadata: { ...metadata, labels: undefined, annotations: undefined },
  spec: spec && {
    ...withoutNodeConstraints(spec),
    tolerations: undefined,
    schedulingGates: undefined,
  },
});

const withoutResources = (spec: PodSpec | undefined): object | undefined => {
  const strip = (containers: PodSpec["containers"] | undefined) =>
    containers?.map((container) => ({ ...container, resources: undefined }));
  return (
    spec && {
      ...spec,
      containers: strip(spec.containers),
      initContainers: strip(spec.initContainers),
    }
  );
};

/** The template can change only while the Job is suspended and has no pods. */
function validateTemplateUpdate(
  template: batch.JobSpec["template"],
  old: batch.Job,
  errors: Errors,
): void {
  const { startTime, active } = old.status ?? {};
  const isIdle =
    old.spec.suspend && (!startTime || condition(old, "Suspended")?.status === "True") && !active;
  const mayChangeScheduling = errors.gates.enabled("MutableSchedulingDirectivesForSuspendedJobs")
    ? isIdle
    : old.spec.suspend && !startTime;
  const [next, before] = [template, old.spec.template].map((t) =>
    mayChangeScheduling ? withoutScheduling(t) : t,
  );
  if (isIdle && errors.gates.enabled("MutablePodResourcesForSuspendedJobs")) {
    if (!deepEqual(withoutResources(next?.spec), withoutResources(before?.spec)))
      errors.invalid("spec.template.spec", template?.spec, IMMUTABLE);
  } else if (!deepEqual(next, before)) errors.invalid("spec.template", template, IMMUTABLE);
}

function jobStatus(j: batch.Job): string {
  const hasCondition = (type: string) => condition(j, type)?.status === "True";
  if (hasCondition("Complete")) return "Complete";
  if (hasCondition("Failed")) return "Failed";
  if (j.metadata.deletionTimestamp) return "Terminating";
  if (hasCondition("Suspended")) return "Suspended";
  if (hasCondition("FailureTarget")) return "FailureTarget";
  return hasCondition("SuccessCriteriaMet") ? "SuccessCriteriaMet" : "Running";
}

function jobDuration(j: batch.Job): string {
  if (!j.status?.startTime) return "";
  const end = j.status.completionTime ? Date.parse(j.status.completionTime) : printerNow();
  return humanDuration(end - Date.parse(j.status.startTime));
}

export const job: Rules<batch.Job> = {
  defaultPropagationPolicy: "Orphan",
  orphansWarning:
    "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them or set propagationPolicy=Orphan to suppress this warning",
  generation: ["spec"],
  fields: {
    "status.successful": (j) => String(j.status?.succeeded ?? 0),
  },
  podTemplate: (j) => j.spec?.template,
  defaults(j, gates) {
    const labels = j.spec.template?.metadata?.labels;
    if (labels && (!j.metadata.labels || Object.keys(j.metadata.labels).length === 0))
      j.metadata.labels = labels;
    defaultJobSpec(j.spec, gates);
  },
  validate(j, errors, old, subresource) {
    if (old && subresource === "status") return validateJobStatusUpdate(j, old, errors);
    const { spec } = j;
    // A stored spec may predate these checks, and the Job's finalizers must stay removable.
    if (old && deepEqual(spec, old.spec)) return;
    validateJobSpec(spec, "spec", errors);
    if (spec.completionMode === "Indexed" && spec.completions) {
      const hostname = `${j.metadata.name}-${spec.completions - 1}`;
      if (dns1123Label(hostname).length > 0)
        errors.invalid(
          "metadata.name",
          j.metadata.name,
          `will not able to create pod with invalid DNS label: ${hostname}`,
        );
    }
    validateSelector(j, old, errors);
    if (!old) return;
    if (spec.completions !== old.spec.completions) {
      if (spec.completionMode !== "Indexed")
        errors.invalid("spec.completions", spec.completions, IMMUTABLE);
      else if (spec.completions !== undefined && spec.completions !== spec.parallelism)
        errors.invalid(
          "spec.completions",
          spec.completions,
          "can only be modified in tandem with spec.parallelism",
        );
    }
    for (const key of [
      "selector",
      "completionMode",
      "podFailurePolicy",
      "backoffLimitPerIndex",
      "managedBy",
      "successPolicy",
    ] as const)
      if (!deepEqual(spec[key], old.spec[key])) errors.invalid(`spec.${key}`, spec[key], IMMUTABLE);
    validateTemplateUpdate(withoutEmptyFields(spec).template, old, errors);
  },
  warnings: (j, old) => [
    ...(old ? [] : nameWarnings(j)),
    ...(deepEqual(j.spec, old?.spec) ? [] : jobSpecWarnings(j.spec, "spec")),
  ],
  table: {
    columns: [
      nameColumn,
      text("Status"),
      text("Completions"),
      text("Duration"),
      ageColumn,
      wide("Containers"),
      wide("Images"),
      wide("Selector"),
    ],
    cells(j) {
      const done = j.status?.succeeded ?? 0;
      const parallel = j.spec.parallelism ?? 1;
      const completions =
        j.spec.completions !== undefined
          ? `${done}/${j.spec.completions}`
          : parallel > 1
            ? `${done}/1 of ${parallel}`
            : `${done}/1`;
      return [
        name(j),
        jobStatus(j),
        completions,
        jobDuration(j),
        age(j),
        ...containerCells(j.spec.template?.spec),
        formatLabelSelector(j.spec.selector),
      ];
    },
  },
};
