import { defaultPodTemplate } from "../../defaults/pod.ts";
import type * as apps from "../../gen/apps/v1.ts";
import {
  age,
  ageColumn,
  containerCells,
  name,
  nameColumn,
  number,
  text,
  wide,
} from "../../printers/column.ts";
import { formatLabelSelector } from "../../rules/selectors.ts";
import { validateCollisionCount, validateCounts } from "../../validation/counts.ts";
import { asGoStruct } from "../../validation/errors.ts";
import { intOrPercentValue, validateIntOrPercentUpTo100 } from "../../validation/int-or-percent.ts";
import { validateSelectorAndTemplate } from "../../validation/workload.ts";
import type { Rules } from "../model/kind.ts";

/** The annotation that counts changes of the pod template, for clients from before 1.9. */
export const TEMPLATE_GENERATION = "deprecated.daemonset.template.generation";

export const daemonSet: Rules<apps.DaemonSet> = {
  generation: ["spec"],
  podTemplate: (s) => s.spec?.template,
  templateGeneration: (d) => d.metadata.annotations?.[TEMPLATE_GENERATION],
  defaults(d, gates) {
    // Upstream's conversion always writes the annotation before field management runs. The strategy
    // sets the real value.
    d.metadata.annotations = { [TEMPLATE_GENERATION]: "0", ...d.metadata.annotations };
    d.spec.updateStrategy ??= {};
    d.spec.updateStrategy.type ||= "RollingUpdate";
    if (d.spec.updateStrategy.type === "RollingUpdate") {
      d.spec.updateStrategy.rollingUpdate ??= {};
      d.spec.updateStrategy.rollingUpdate.maxUnavailable ??= 1;
      d.spec.updateStrategy.rollingUpdate.maxSurge ??= 0;
    }
    // maxUnavailable and maxSurge are not pointers in upstream's internal type, so an omitted value
    // becomes 0.
    const { rollingUpdate } = d.spec.updateStrategy;
    if (rollingUpdate)
      d.spec.updateStrategy.rollingUpdate = { maxUnavailable: 0, maxSurge: 0, ...rollingUpdate };
    d.spec.revisionHistoryLimit ??= 10;
    defaultPodTemplate(d.spec.template, gates);
  },
  validate(d, errors, old, subresource) {
    if (subresource === "status") {
      validateCounts(
        d,
        ["currentNumberScheduled", "numberMisscheduled", "desiredNumberScheduled", "numberReady"],
        errors,
      );
      validateCounts(
        d,
        ["observedGeneration", "updatedNumberScheduled", "numberAvailable", "numberUnavailable"],
        errors,
      );
      validateCollisionCount(d, old, errors);
      return;
    }
    validateSelectorAndTemplate("DaemonSet", d, old, errors);
    const { type, rollingUpdate } = d.spec.updateStrategy ?? {};
    if (type !== undefined && type !== "RollingUpdate" && type !== "OnDelete")
      errors.notSupported(
        "spec.updateStrategy",
        asGoStruct(d.spec.updateStrategy, ["type", "rollingUpdate"]),
        ["RollingUpdate", "OnDelete"],
        true,
      );
    if (type !== "RollingUpdate" || !rollingUpdate) return;
    const at = "spec.updateStrategy.rollingUpdate";
    const { maxUnavailable, maxSurge } = rollingUpdate;
    validateIntOrPercentUpTo100(maxUnavailable, `${at}.maxUnavailable`, errors);
    validateIntOrPercentUpTo100(maxSurge, `${at}.maxSurge`, errors);
    const [unavailable, surge] = [intOrPercentValue(maxUnavailable), intOrPercentValue(maxSurge)];
    if (unavailable !== 0 && surge !== 0)
      errors.invalid(`${at}.maxSurge`, maxSurge, "may not be set when maxUnavailable is non-zero");
    else if (unavailable === 0 && surge === 0)
      errors.required(`${at}.maxUnavailable`, "cannot be 0 when maxSurge is 0");
  },
  table: {
    columns: [
      nameColumn,
      number("Desired"),
      number("Current"),
      number("Ready"),
      number("Up-to-date"),
      number("Available"),
      text("Node Selector"),
      ageColumn,
      wide("Containers"),
      wide("Images"),
      wide("Selector"),
    ],
    cells: (d) => [
      name(d),
      d.status?.desiredNumberScheduled ?? 0,
      d.status?.currentNumberScheduled ?? 0,
      d.status?.numberReady ?? 0,
      d.status?.updatedNumberScheduled ?? 0,
      d.status?.numberAvailable ?? 0,
      formatLabelSelector({ matchLabels: d.spec.template?.spec?.nodeSelector }),
      age(d),
      ...containerCells(d.spec.template?.spec),
      formatLabelSelector(d.spec.selector),
    ],
  },
};
