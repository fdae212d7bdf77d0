// What the kinds that make pods have in common: selector, template, counts.
import { deepEqual } from "../equal.ts";
import type * as core from "../gen/core/v1.ts";
import type * as metaV1 from "../gen/meta/v1.ts";
import { labelSelectorAsSelector } from "../rules/selectors.ts";
import { Errors, IMMUTABLE } from "./errors.ts";
import { labelSelector } from "./meta.ts";
import { podTemplate } from "./pod.ts";

interface Workload {
  spec: {
    selector?: metaV1.LabelSelector;
    template?: core.PodTemplateSpec;
    replicas?: number;
    minReadySeconds?: number;
    revisionHistoryLimit?: number;
  };
}

/** Whether it can't select at all, however well its labels are spelt. */
function selectorProblem(selector: metaV1.LabelSelector): boolean {
  const errors = new Errors();
  labelSelector(selector, "", errors);
  return errors.list.length > 0;
}

/** Kinds that keep pods running, by whose name upstream speaks of them. */
type Keeper = "Deployment" | "ReplicaSet" | "DaemonSet" | "StatefulSet";

/** Selector and template, which all of them have, and which have to fit each other. */
export function shared(kind: Keeper, w: Workload, old: Workload | undefined, errors: Errors): void {
  const { selector, template } = w.spec;
  errors.nonNegative("spec.replicas", w.spec.replicas);
  const empty = selector && !Object.keys(selector.matchLabels ?? {}).length && !selector.matchExpressions?.length;
  // That of a DaemonSet, which it has to have, only selects nothing.
  if (!selector && kind !== "DaemonSet") errors.required("spec.selector");
  labelSelector(selector, "spec.selector", errors);
  if (empty)
    errors.invalid("spec.selector", selector, `empty selector is invalid for ${kind === "ReplicaSet" ? "deployment" : kind.toLowerCase()}`);
  if (old && !deepEqual(selector, old.spec.selector)) errors.invalid("spec.selector", selector, IMMUTABLE);
  const problem = selector && selectorProblem(selector);
  if (problem && kind !== "DaemonSet") errors.invalid("spec.selector", selector, kind === "StatefulSet" ? "" : "invalid label selector");
  if (!empty && !problem) fits(selector, template, errors);
  // Whose selector says nothing is told of that alone.
  if (!problem || kind === "DaemonSet") podTemplate(template, "spec.template", errors);
  else errors.skip("spec.template");
  if (!problem || kind === "DaemonSet" || kind === "StatefulSet") staysUp(kind === "Deployment" ? "ReplicaSet" : kind, template, errors);
  errors.nonNegative("spec.minReadySeconds", w.spec.minReadySeconds);
  if (kind !== "StatefulSet") errors.nonNegative("spec.revisionHistoryLimit", w.spec.revisionHistoryLimit);
}

function fits(selector: metaV1.LabelSelector | undefined, template: core.PodTemplateSpec | undefined, errors: Errors): void {
  if (!selector || !labelSelectorAsSelector(selector).matches(template?.metadata?.labels)) {
    errors.invalid("spec.template.metadata.labels", template?.metadata?.labels ?? null, "`selector` does not match template `labels`");
  }
}

/** A pod that ends by itself would be made anew for ever. */
export function staysUp(kind: string, template: core.PodTemplateSpec | undefined, errors: Errors): void {
  const policy = template?.spec?.restartPolicy;
  if (policy && policy !== "Always") errors.notSupported("spec.template.spec.restartPolicy", policy, ["Always"]);
  if (template?.spec?.activeDeadlineSeconds !== undefined)
    errors.forbidden("spec.template.spec.activeDeadlineSeconds", `activeDeadlineSeconds in ${kind} is not Supported`);
}
