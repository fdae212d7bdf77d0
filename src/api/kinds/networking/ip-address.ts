import type * as networking from "../../gen/networking/v1.ts";
import { dns1123Subdomain, pathSegment } from "../../names.ts";
import { name, nameColumn, text } from "../../printers/column.ts";
import { canonicalAddressProblem } from "../../validation/addresses.ts";
import type { Rules } from "../model/kind.ts";

export const ipAddress: Rules<networking.IPAddress> = {
  storageVersion: "v1beta1",
  storageVersionUntil: "1.34",
  nameErrors: (text) => [canonicalAddressProblem(text) ?? []].flat(),
  immutable: ["spec.parentRef"],
  fields: {
    "spec.parentRef.name": (a) => a.spec?.parentRef?.name,
  },
  validate({ spec }, errors) {
    const parent = spec?.parentRef;
    if (!parent) return errors.required("spec.parentRef");
    if (parent.group)
      errors.invalidEach("spec.parentRef.group", parent.group, dns1123Subdomain(parent.group));
    for (const key of ["resource", "name"] as const)
      if (!parent[key]) errors.required(`spec.parentRef.${key}`);
    for (const key of ["resource", "name", "namespace"] as const)
      if (parent[key])
        errors.invalidEach(`spec.parentRef.${key}`, parent[key], pathSegment(parent[key]));
  },
  table: {
    columns: [nameColumn, text("ParentRef")],
    cells(a) {
      const p = a.spec.parentRef;
      const resource = p?.group ? `${p.resource}.${p.group}` : p?.resource;
      return [name(a), p ? [resource, p.namespace, p.name].filter(Boolean).join("/") : "<none>"];
    },
  },
};
