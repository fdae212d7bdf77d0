import type * as resource from "../../gen/resource/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { timestamp } from "../../rules/time.ts";
import { validatePoolName, validateResourceSliceSpec } from "../../validation/device-slice.ts";
import { IMMUTABLE } from "../../validation/errors.ts";
import type { Rules } from "../model/kind.ts";
import { sinceV1 } from "./versions.ts";

export function setTaintDefaults(taints: readonly resource.DeviceTaint[]): void {
  for (const taint of taints) taint.timeAdded ??= timestamp(Date.now());
}

export const resourceSlice: Rules<resource.ResourceSlice> = {
  ...sinceV1,
  returnDeletedObject: true,
  generation: ["spec"],
  immutable: ["spec.driver", "spec.nodeName"],
  fields: {
    "spec.driver": (s) => s.spec?.driver,
    "spec.nodeName": (s) => s.spec?.nodeName,
    "spec.pool.name": (s) => s.spec?.pool?.name,
  },
  defaults({ spec }) {
    setTaintDefaults((spec?.devices ?? []).flatMap(({ taints = [] }) => taints));
  },
  validate({ spec }, errors, old) {
    const { name = "", resourceSliceCount: count = 0, generation = 0 } = spec.pool ?? {};
    validatePoolName(name, "spec.pool.name", errors);
    if (count <= 0)
      errors.invalid("spec.pool.resourceSliceCount", count, "must be greater than zero");
    if (generation < 0)
      errors.invalid("spec.pool.generation", generation, "must be greater than or equal to zero");
    validateResourceSliceSpec(spec, "spec", errors);
    if (old && spec.pool.name !== old.spec.pool.name)
      errors.invalid("spec.pool.name", spec.pool.name, IMMUTABLE);
  },
  table: {
    columns: [nameColumn, text("Node"), text("Driver"), text("Pool"), ageColumn],
    cells: (s) => [name(s), s.spec.nodeName ?? "", s.spec.driver, s.spec.pool?.name ?? "", age(s)],
  },
};
