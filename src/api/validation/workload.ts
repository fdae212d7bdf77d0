// Validation shared by workloads: selector, template and counts.
import { deepEqual } from "../equal.ts";
import type * as core from "../gen/core/v1.ts";
import type * as metaV1 from "../gen/meta/v1.ts";
import { labelSelectorAsSelector } from "../rules/selectors.ts";
import { ErrorList, type Errors, IMMUTABLE } from "./errors.ts";
import { validateLabelSelector } from "./meta.ts";
import { validatePodTemplate, validatePodTemplateMetadata } from "./pod.ts";

interface Workload {
  spec: {
    selector?: metaV1.LabelSelector;
    template?: core.PodTemplateSpec;
    replicas?: number;
    minReadySeconds?: number;
    revisionHistoryLimit?: number;
  };
}

/** Whether the label selector has any validation error. */
function isInvalidSelector(selector: metaV1.LabelSelector): boolean {
  const errors = new ErrorList();
  validateLabelSelector(selector, "", errors);
  return errors.list.length > 0;
}

/** The workload kinds, as upstream's errors name them. */
type WorkloadKind = "Deployment" | "ReplicaSet" | "DaemonSet" | "StatefulSet";

/** Validates the selector and the template, and that they match. */
export function validateSelectorAndTemplate(
  kind: WorkloadKind,
  w: Workload,
  old: Workload | undefined,
  errors: Errors,
): void {
  const { selector, template } = w.spec;
  errors.nonNegative("spec.replicas", w.spec.replicas);
  const empty =
    selector &&
    !Object.keys(selector.matchLabels ?? {}).length &&
    !selector.matchExpressions?.length;
  // A DaemonSet's missing selector is treated as selecting nothing.
  if (!selector && kind !== "DaemonSet") errors.required("spec.selector");
  validateLabelSelector(selector, "spec.selector", errors);
  if (empty)
    errors.invalid(
      "spec.selector",
      selector,
      `empty selector is invalid for ${kind === "ReplicaSet" ? "deployment" : kind.toLowerCase()}`,
    );
  if (old && !deepEqual(selector, old.spec.selector))
    errors.invalid("spec.selector", selector, IMMUTABLE);
  const problem = selector && isInvalidSelector(selector);
  if (problem && kind !== "DaemonSet")
    errors.invalid(
      "spec.selector",
      selector,
      kind === "StatefulSet" ? "" : "invalid label selector",
    );
  if (!empty && !problem) validateTemplateMatchesSelector(selector, template, errors);
  // If the selector is invalid, the template is not validated.
  if (problem && kind !== "DaemonSet") errors.skip("spec.template");
  else if (kind === "StatefulSet" && !errors.gates.has("StatefulSetTemplatesValidated"))
    validateOnlyMetadata(template, errors);
  else validatePodTemplate(template, "spec.template", errors);
  if (!problem || kind === "DaemonSet" || kind === "StatefulSet")
    validateLongRunningTemplate(kind === "Deployment" ? "ReplicaSet" : kind, template, errors);
  errors.nonNegative("spec.minReadySeconds", w.spec.minReadySeconds);
  if (kind !== "StatefulSet")
    errors.nonNegative("spec.revisionHistoryLimit", w.spec.revisionHistoryLimit);
}

function validateOnlyMetadata(template: core.PodTemplateSpec | undefined, errors: Errors): void {
  if (template) validatePodTemplateMetadata(template, "spec.template", errors);
  errors.skip("spec.template");
}

function validateTemplateMatchesSelector(
  selector: metaV1.LabelSelector | undefined,
  template: core.PodTemplateSpec | undefined,
  errors: Errors,
): void {
  if (!selector || !labelSelectorAsSelector(selector).matches(template?.metadata?.labels)) {
    errors.invalid(
      "spec.template.metadata.labels",
      template?.metadata?.labels ?? null,
      "`selector` does not match template `labels`",
    );
  }
}

/** A workload's pods must keep running, or they would be recreated forever. */
export function validateLongRunningTemplate(
  kind: string,
  template: core.PodTemplateSpec | undefined,
  errors: Errors,
): void {
  const policy = template?.spec?.restartPolicy;
  if (policy && policy !== "Always")
    errors.notSupported("spec.template.spec.restartPolicy", policy, ["Always"]);
  if (template?.spec?.activeDeadlineSeconds !== undefined)
    errors.forbidden(
      "spec.template.spec.activeDeadlineSeconds",
      `activeDeadlineSeconds in ${kind} is not Supported`,
    );
}
