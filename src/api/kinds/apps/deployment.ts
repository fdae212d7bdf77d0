import { defaultPodTemplate } from "../../defaults/pod.ts";
import type * as apps from "../../gen/apps/v1.ts";
import {
  age,
  ageColumn,
  containerCells,
  name,
  nameColumn,
  text,
  wide,
} from "../../printers/column.ts";
import { formatLabelSelector } from "../../rules/selectors.ts";
import {
  validateCollisionCount,
  validateCounts,
  validateReplicas,
} from "../../validation/counts.ts";
import { asGoStruct } from "../../validation/errors.ts";
import {
  intOrPercentValue,
  validateIntOrPercentUpTo100,
  validatePositiveIntOrPercent,
} from "../../validation/int-or-percent.ts";
import { validateSelectorAndTemplate } from "../../validation/workload.ts";
import { nameWarnings } from "../../warnings/names.ts";
import type { Rules } from "../model/kind.ts";

export const deployment: Rules<apps.Deployment> = {
  // Changing annotations also increments the generation, because they are copied to ReplicaSets for
  // the rollout history.
  generation: ["spec", "metadata.annotations"],
  statusUpdatePreserves: "labels",
  podTemplate: (d) => d.spec?.template,
  defaults(d, gates) {
    const spec = d.spec;
    spec.replicas ??= 1;
    spec.strategy ??= {};
    spec.strategy.type ||= "RollingUpdate";
    if (spec.strategy.type === "RollingUpdate") {
      spec.strategy.rollingUpdate ??= {};
      spec.strategy.rollingUpdate.maxUnavailable ??= "25%";
      spec.strategy.rollingUpdate.maxSurge ??= "25%";
    }
    spec.revisionHistoryLimit ??= 10;
    spec.progressDeadlineSeconds ??= 600;
    defaultPodTemplate(spec.template, gates);
  },
  validate(d, errors, old, subresource) {
    if (subresource === "status") {
      validateCounts(
        d,
        ["observedGeneration", "unavailableReplicas", "terminatingReplicas"],
        errors,
      );
      validateReplicas(d, ["updatedReplicas"], errors);
      validateCollisionCount(d, old, errors);
      return;
    }
    validateSelectorAndTemplate("Deployment", d, old, errors);
    const strategy = d.spec.strategy;
    if (strategy && !["Recreate", "RollingUpdate"].includes(strategy.type ?? ""))
      errors.notSupported("spec.strategy", asGoStruct(strategy, ["type", "rollingUpdate"]), [
        "Recreate",
        "RollingUpdate",
      ]);
    if (strategy?.type === "Recreate" && strategy.rollingUpdate) {
      errors.forbidden(
        "spec.strategy.rollingUpdate",
        "may not be specified when strategy `type` is 'Recreate'",
      );
    }
    if (strategy?.type === "RollingUpdate") {
      const at = "spec.strategy.rollingUpdate";
      const { maxUnavailable, maxSurge } = strategy.rollingUpdate ?? {};
      validateIntOrPercentUpTo100(maxUnavailable, `${at}.maxUnavailable`, errors);
      validatePositiveIntOrPercent(maxSurge, `${at}.maxSurge`, errors);
      if (intOrPercentValue(maxUnavailable) === 0 && intOrPercentValue(maxSurge) === 0)
        errors.invalid(`${at}.maxUnavailable`, maxUnavailable, "may not be 0 when `maxSurge` is 0");
    }
    const deadline = d.spec.progressDeadlineSeconds;
    errors.nonNegative("spec.progressDeadlineSeconds", deadline);
    if (deadline !== undefined && deadline <= (d.spec.minReadySeconds ?? 0)) {
      errors.invalid(
        "spec.progressDeadlineSeconds",
        deadline,
        "must be greater than minReadySeconds",
      );
    }
  },
  warnings: (object, old) => (old ? [] : nameWarnings(object)),
  table: {
    columns: [
      nameColumn,
      text("Ready"),
      text("Up-to-date"),
      text("Available"),
      ageColumn,
      wide("Containers"),
      wide("Images"),
      wide("Selector"),
    ],
    cells: (d) => [
      name(d),
      `${d.status?.readyReplicas ?? 0}/${d.spec.replicas ?? 0}`,
      d.status?.updatedReplicas ?? 0,
      d.status?.availableReplicas ?? 0,
      age(d),
      ...containerCells(d.spec.template?.spec),
      formatLabelSelector(d.spec.selector),
    ],
  },
};
