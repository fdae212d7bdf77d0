import type * as apps from "../../gen/apps/v1.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import type { Rules } from "../model/kind.ts";

export const controllerRevision: Rules<apps.ControllerRevision> = {
  immutable: ["data"],
  validate(r, errors, old) {
    errors.nonNegative("revision", r.revision);
    if (old) return;
    if (r.data === undefined || r.data === null) errors.required("data", "data is mandatory");
    else if (typeof r.data !== "object" || Array.isArray(r.data))
      errors.required("data", "data must be a valid JSON object");
  },
  table: {
    columns: [nameColumn, text("Controller"), text("Revision"), ageColumn],
    cells(r) {
      const owner = r.metadata.ownerReferences?.find((o) => o.controller);
      const group = owner?.apiVersion.includes("/") ? `.${owner.apiVersion.split("/")[0]}` : "";
      return [
        name(r),
        owner ? `${owner.kind.toLowerCase()}${group}/${owner.name}` : "<none>",
        r.revision,
        age(r),
      ];
    },
  },
};
