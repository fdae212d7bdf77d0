import { defaultPodTemplate } from "../../defaults/pod.ts";
import type * as core from "../../gen/core/v1.ts";
import { replicasTable } from "../../printers/replicas.ts";
import { formatLabelSelector, selectorFromSet } from "../../rules/selectors.ts";
import { validateCounts, validateReplicas } from "../../validation/counts.ts";
import { validatePodTemplate } from "../../validation/pod.ts";
import { validateLongRunningTemplate } from "../../validation/workload.ts";
import { nameWarnings } from "../../warnings/names.ts";
import type { Rules } from "../model/kind.ts";

export const replicationController: Rules<core.ReplicationController> = {
  collection: "controllers",
  defaultPropagationPolicy: "Orphan",
  generation: ["spec"],
  fields: {
    "status.replicas": (r) => String(r.status?.replicas ?? 0),
  },
  podTemplate: (r) => r.spec?.template,
  defaults(r, gates) {
    const labels = r.spec.template?.metadata?.labels;
    if (labels && Object.keys(labels).length > 0) {
      if (!r.spec.selector || Object.keys(r.spec.selector).length === 0) r.spec.selector = labels;
      if (!r.metadata.labels || Object.keys(r.metadata.labels).length === 0)
        r.metadata.labels = labels;
    }
    r.spec.replicas ??= 1;
    defaultPodTemplate(r.spec.template, gates);
  },
  validate(r, errors, _, subresource) {
    if (subresource === "status") {
      validateCounts(r, ["observedGeneration"], errors);
      validateReplicas(r, ["fullyLabeledReplicas"], errors);
      return;
    }
    errors.nonNegative("spec.minReadySeconds", r.spec.minReadySeconds);
    errors.nonNegative("spec.replicas", r.spec.replicas);
    if (!Object.keys(r.spec.selector ?? {}).length) errors.required("spec.selector");
    if (!r.spec.template) return errors.required("spec.template");
    validatePodTemplate(r.spec.template, "spec.template", errors);
    validateLongRunningTemplate("ReplicationController", r.spec.template, errors);
    if (!selectorFromSet(r.spec.selector).matches(r.spec.template?.metadata?.labels)) {
      errors.invalid(
        "spec.template.metadata.labels",
        r.spec.template?.metadata?.labels ?? {},
        "`selector` does not match template `labels`",
      );
    }
  },
  warnings: (object, old) => (old ? [] : nameWarnings(object)),
  table: replicasTable((r) => formatLabelSelector({ matchLabels: r.spec.selector })),
};
