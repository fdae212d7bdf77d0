import { defaultPodTemplate } from "../../defaults/pod.ts";
import type * as apps from "../../gen/apps/v1.ts";
import { replicasTable } from "../../printers/replicas.ts";
import { formatLabelSelector } from "../../rules/selectors.ts";
import { validateCounts, validateReplicas } from "../../validation/counts.ts";
import { validateSelectorAndTemplate } from "../../validation/workload.ts";
import { nameWarnings } from "../../warnings/names.ts";
import type { Rules } from "../model/kind.ts";

export const replicaSet: Rules<apps.ReplicaSet> = {
  generation: ["spec"],
  fields: {
    "status.replicas": (r) => String(r.status?.replicas ?? 0),
  },
  podTemplate: (r) => r.spec?.template,
  defaults(r, gates) {
    r.spec.replicas ??= 1;
    defaultPodTemplate(r.spec.template, gates);
  },
  validate(r, errors, old, subresource) {
    if (subresource === "status") {
      validateCounts(r, ["observedGeneration", "terminatingReplicas"], errors);
      validateReplicas(r, ["fullyLabeledReplicas"], errors);
      return;
    }
    validateSelectorAndTemplate("ReplicaSet", r, old, errors);
  },
  warnings: (object, old) => (old ? [] : nameWarnings(object)),
  table: replicasTable((r) => formatLabelSelector(r.spec.selector)),
};
