import type * as flowcontrol from "../../gen/flowcontrol/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { validateFlowControlStatus, validatePriorityLevel } from "../../validation/flow-control.ts";
import type { Rules } from "../model/kind.ts";

export const priorityLevelConfiguration: Rules<flowcontrol.PriorityLevelConfiguration> = {
  generation: ["spec"],
  defaults({ spec }) {
    for (const [part, shares] of [
      [spec.exempt, 0],
      [spec.limited, 30],
    ] as const) {
      if (!part) continue;
      part.nominalConcurrencyShares ??= shares;
      part.lendablePercent ??= 0;
    }
    const queuing = spec.limited?.limitResponse?.queuing;
    if (!queuing) return;
    queuing.handSize ||= 8;
    queuing.queues ||= 64;
    queuing.queueLengthLimit ||= 50;
  },
  validate: (object, errors, _, subresource) =>
    subresource === "status"
      ? validateFlowControlStatus(object.status?.conditions, errors)
      : validatePriorityLevel(object, errors),
  table: {
    columns: [
      nameColumn,
      text("Type"),
      text("NominalConcurrencyShares"),
      text("Queues"),
      text("HandSize"),
      text("QueueLengthLimit"),
      ageColumn,
    ],
    cells(p) {
      const { limited } = p.spec;
      const queuing = limited?.limitResponse?.queuing;
      const queues = (["queues", "handSize", "queueLengthLimit"] as const).map(
        (key) => queuing?.[key] ?? "<none>",
      );
      return [
        name(p),
        p.spec.type,
        limited?.nominalConcurrencyShares ?? "<none>",
        ...queues,
        age(p),
      ];
    },
  },
  statusUpdatePreserves: "allMetadata",
};
