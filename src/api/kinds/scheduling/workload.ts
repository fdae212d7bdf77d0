import type * as scheduling from "../../gen/scheduling/v1beta1.ts";
import { dns1123Label, dns1123Subdomain, pathSegment } from "../../names.ts";
import type { Errors } from "../../validation/errors.ts";
import {
  isUnchanged,
  requireName,
  validateGroupSettings,
  validateUnion,
} from "../../validation/pod-group.ts";
import type { Rules } from "../model/kind.ts";

type Templates = readonly scheduling.PodGroupTemplate[];

const MAX_TEMPLATES = 8;
const PATH = "spec.podGroupTemplates";

function validateControllerRef(
  { apiGroup, kind, name }: scheduling.TypedLocalObjectReference,
  errors: Errors,
): void {
  const path = "spec.controllerRef";
  if (apiGroup) errors.invalidEach(`${path}.apiGroup`, apiGroup, dns1123Subdomain(apiGroup));
  requireName(kind, pathSegment, `${path}.kind`, errors);
  requireName(name, pathSegment, `${path}.name`, errors);
}

/** Returns whether an update has kept the set of templates. */
function keepsTemplates(templates: Templates, old: Templates, errors: Errors): boolean {
  const lacks = (list: Templates, { name }: scheduling.PodGroupTemplate): boolean =>
    list.every((other) => other.name !== name);
  const added = templates.flatMap((template, i) => (lacks(old, template) ? i : []));
  const removed = old.filter((template) => lacks(templates, template));
  for (const i of added) errors.forbidden(`${PATH}[${i}]`, "item may not be added");
  for (const _ of removed) errors.forbidden(PATH, "item may not be removed");
  return added.length + removed.length === 0;
}

function validateTemplates(templates: Templates, old: Templates | undefined, errors: Errors): void {
  const areTooMany = templates.length > MAX_TEMPLATES;
  if (areTooMany) errors.tooMany(PATH, templates.length, MAX_TEMPLATES);
  if ((old && !keepsTemplates(templates, old, errors)) || areTooMany) return;
  for (const [i, template] of templates.entries())
    if (templates.findIndex(({ name }) => name === template.name) < i)
      errors.duplicate(`${PATH}[${i}]`, template);
  for (const [i, template] of templates.entries()) {
    requireName(template.name, dns1123Label, `${PATH}[${i}].name`, errors);
    const before = old?.find(({ name }) => name === template.name);
    validateGroupSettings(template, before, `${PATH}[${i}]`, errors);
  }
}

export const workload: Rules<scheduling.Workload> = {
  gate: "GenericWorkload",
  unconditionalUpdate: false,
  validate({ spec = {} }, errors, old) {
    const { controllerRef } = spec;
    const templates = spec.podGroupTemplates ?? [];
    const priorities = new Set(
      templates.map((each) => `${each.priorityClassName ?? ""} ${each.priority}`),
    );
    if (priorities.size > 1)
      errors.invalid("spec", null, "detected multiple priority configurations");
    validateUnion(
      { podGroupTemplates: templates[0] },
      ["podGroupTemplates", "compositePodGroupTemplates"],
      "spec",
      errors,
    );
    if (isUnchanged(spec, old?.spec, "controllerRef", "spec", errors) && controllerRef)
      validateControllerRef(controllerRef, errors);
    validateTemplates(templates, old && (old.spec?.podGroupTemplates ?? []), errors);
  },
};
