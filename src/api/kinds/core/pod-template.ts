import { defaultPodTemplate } from "../../defaults/pod.ts";
import type * as core from "../../gen/core/v1.ts";
import { containerCells, name, nameColumn, text } from "../../printers/column.ts";
import { formatLabelSelector } from "../../rules/selectors.ts";
import { validatePodTemplate } from "../../validation/pod.ts";
import type { Rules } from "../model/kind.ts";

export const podTemplate: Rules<core.PodTemplate> = {
  returnDeletedObject: true,
  generation: ["template"],
  podTemplate: (t) => t.template,
  defaults: (t, gates) => defaultPodTemplate(t.template, gates),
  validate: (t, errors) => validatePodTemplate(t.template, "template", errors),
  table: {
    columns: [nameColumn, text("Containers"), text("Images"), text("Pod Labels")],
    cells: (t) => [
      name(t),
      ...containerCells(t.template?.spec),
      formatLabelSelector({ matchLabels: t.template?.metadata?.labels }),
    ],
  },
};
