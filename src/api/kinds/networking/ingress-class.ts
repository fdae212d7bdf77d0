import type * as networking from "../../gen/networking/v1.ts";
import { dns1123Label, dns1123Subdomain, pathSegment } from "../../names.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import type { Errors } from "../../validation/errors.ts";
import { validateDomainPrefixedPath } from "../../validation/paths.ts";
import type { Rules } from "../model/kind.ts";

function validateReference(ref: networking.IngressClassParametersReference, errors: Errors): void {
  const at = "spec.parameters";
  if (ref.apiGroup !== undefined)
    errors.invalidEach(`${at}.apiGroup`, ref.apiGroup, dns1123Subdomain(ref.apiGroup));
  for (const key of ["kind", "name"] as const)
    if (ref[key]) errors.invalidEach(`${at}.${key}`, ref[key], pathSegment(ref[key]));
    else errors.required(`${at}.${key}`);
  if (ref.scope === "Cluster") {
    if (ref.namespace !== undefined)
      errors.forbidden(`${at}.namespace`, "`parameters.scope` is set to 'Cluster'");
  } else if (ref.scope === "Namespace") {
    if (ref.namespace === undefined)
      errors.required(`${at}.namespace`, "`parameters.scope` is set to 'Namespace'");
    else errors.invalidEach(`${at}.namespace`, ref.namespace, dns1123Label(ref.namespace));
  } else errors.notSupported(`${at}.scope`, ref.scope, ["Cluster", "Namespace"]);
}

const isDefault = (c: networking.IngressClass) =>
  c.metadata.annotations?.["ingressclass.kubernetes.io/is-default-class"] === "true";

function cells(c: networking.IngressClass): string[] {
  const p = c.spec.parameters;
  return [
    name(c),
    c.spec.controller ?? "",
    p ? `${p.kind}${p.apiGroup ? `.${p.apiGroup}` : ""}/${p.name}` : "<none>",
    age(c),
  ];
}

export const ingressClass: Rules<networking.IngressClass> = {
  generation: ["spec"],
  immutable: ["spec.controller"],
  defaults(c) {
    if (c.spec.parameters) c.spec.parameters.scope ??= "Cluster";
  },
  validate({ spec }, errors) {
    const { controller, parameters } = spec ?? {};
    if (parameters) validateReference(parameters, errors);
    if (controller && controller.length > 250) errors.tooLong("spec.controller", 250);
    validateDomainPrefixedPath(controller, "spec.controller", errors);
  },
  table: {
    columns: [nameColumn, text("Controller"), text("Parameters"), ageColumn],
    cells,
    later: [
      ["1.36", { cells: (c) => cells(c).with(0, `${name(c)}${isDefault(c) ? " (default)" : ""}`) }],
    ],
  },
};
