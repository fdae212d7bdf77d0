import { duplicateIndexes } from "../../equal.ts";
import type * as node from "../../gen/node/v1.ts";
import { dns1123Label } from "../../names.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { IMMUTABLE } from "../../validation/errors.ts";
import { validateLabels } from "../../validation/meta.ts";
import { validateOverhead } from "../../validation/quantities.ts";
import { validateTolerations } from "../../validation/tolerations.ts";
import { labelDeprecationMessage } from "../../warnings/node-labels.ts";
import type { Rules } from "../model/kind.ts";

export const runtimeClass: Rules<node.RuntimeClass> = {
  createOnUpdate: true,
  unconditionalUpdate: false,
  allowUnqualifiedFinalizers: true,
  validate(r, errors, old) {
    if (!r.handler && errors.gates.has("RuntimeHandlerRequired")) errors.required("handler");
    else errors.invalidEach("handler", r.handler, dns1123Label(r.handler));
    const { nodeSelector, tolerations: tolerationList } = r.scheduling ?? {};
    validateLabels(nodeSelector, "scheduling.nodeSelector", errors);
    validateTolerations(tolerationList, "scheduling.tolerations", errors);
    const keys = (tolerationList ?? []).map(({ key, operator, value, effect }) =>
      JSON.stringify([key, operator, value, effect]),
    );
    for (const i of duplicateIndexes(keys))
      errors.duplicate(`scheduling.tolerations[${i}]`, tolerationList![i]);
    if (r.overhead) validateOverhead(r.overhead.podFixed, "overhead", errors);
    if (old && r.handler !== old.handler) errors.invalid("handler", r.handler, IMMUTABLE);
  },
  warnings: ({ scheduling }) =>
    Object.keys(scheduling?.nodeSelector ?? {}).flatMap((key) => {
      const why = labelDeprecationMessage(key);
      return why ? [`scheduling.nodeSelector: ${why}`] : [];
    }),
  table: {
    columns: [nameColumn, text("Handler"), ageColumn],
    cells: (r) => [name(r), r.handler, age(r)],
  },
};
