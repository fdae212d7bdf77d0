import type * as scheduling from "../../gen/scheduling/v1.ts";
import {
  age,
  ageColumn,
  booleanColumn,
  name,
  nameColumn,
  number,
  text,
} from "../../printers/column.ts";
import { IMMUTABLE } from "../../validation/errors.ts";
import type { Rules } from "../model/kind.ts";

const systemValues: Readonly<Record<string, number>> = {
  "system-node-critical": 2_000_001_000,
  "system-cluster-critical": 2_000_000_000,
};

function systemProblem({
  metadata: { name = "" },
  value,
  globalDefault,
}: scheduling.PriorityClass): string | undefined {
  const wanted = systemValues[name];
  if (wanted === undefined) return `${name} is not a known system priority class`;
  if (value !== wanted) return `value of ${name} PriorityClass must be ${wanted}`;
  return globalDefault ? `globalDefault of ${name} PriorityClass must be false` : undefined;
}

export const priorityClass: Rules<scheduling.PriorityClass> = {
  // The generation is always 1.
  generation: [],
  immutable: ["preemptionPolicy"],
  defaults(p) {
    p.preemptionPolicy ??= "PreemptLowerPriority";
  },
  validate(p, errors, old) {
    const system = p.metadata.name?.startsWith("system-");
    if (!old && !system && p.value > 1_000_000_000)
      errors.forbidden("value", "maximum allowed value of a user defined priority is 1000000000");
    const problem = system && systemProblem(p);
    if (problem)
      errors.forbidden(
        "metadata.name",
        `priority class names with 'system-' prefix are reserved for system use only. error: ${problem}`,
      );
    if (old) errors.skip("preemptionPolicy");
    if (old && p.value !== old.value) {
      if (errors.gates.has("PriorityValueImmutableError"))
        errors.invalid("value", p.value, IMMUTABLE);
      else errors.forbidden("value", "may not be changed in an update.");
    }
  },
  table: {
    columns: [
      nameColumn,
      number("Value"),
      booleanColumn("Global-Default"),
      ageColumn,
      text("PreemptionPolicy"),
    ],
    cells: (p) => [name(p), p.value, p.globalDefault ?? false, age(p), p.preemptionPolicy ?? ""],
  },
};
