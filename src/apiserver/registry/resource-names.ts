// Finds a resource by one of the names that kubectl accepts for it.

import { resourceKinds } from "../../api/kinds/mod.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { closestMatch } from "../../api/options/nearest.ts";
import type { Resource, Resources } from "./registry.ts";

/** @param text such as "deploy", "Deployment", "deployments.apps" or "deployments.v1.apps" */
export function resourceNamed(resources: Resources, text: string): Resource | undefined {
  const [name = "", ...rest] = text.toLowerCase().split(".");
  const group = rest.join(".");
  const isNamed = (kind: Kind): boolean =>
    [kind.plural, kind.singular, kind.kind.toLowerCase(), ...kind.shortNames].includes(name) &&
    ["", kind.group, `${kind.version}.${kind.group}`].includes(group);
  return [...resources.all()].find(({ info }) => isNamed(info));
}

/**
 * Replaces a singular or a short name, as in "po/status", which no request has. An unknown name
 * stays, because its CRD may come later.
 */
export function withPluralName(resources: Resources, text: string): string {
  const [name = "", ...subresource] = text.split("/");
  const kind = resourceNamed(resources, name)?.info;
  if (!kind) return text;
  const qualified = name.includes(".") ? `${kind.plural}.${kind.group}` : kind.plural;
  return [qualified, ...subresource].join("/");
}

/**
 * Says why no built-in kind or CRD has a resource, if none has.
 * @param text such as "pods", "deployments.apps", "pods/status" or "pods/*"
 */
export function whyUnknown(resources: Resources, text: string): string | undefined {
  const [name = "", subresource = "*"] = text.split("/");
  const kinds = [
    ...Array.from(resources.all(), ({ info }) => info),
    ...resourceKinds.filter(({ virtual }) => virtual),
  ];
  const nameOf = ({ plural, group }: Kind): string =>
    name.includes(".") && group ? `${plural}.${group}` : plural;
  const named = kinds.filter((kind) => nameOf(kind) === name);
  if (named.length === 0) {
    const nearest = closestMatch(name, kinds.map(nameOf));
    const hint = nearest ? `; did you mean "${nearest}"?` : "";
    return `no built-in kind or CRD has the resource "${name}"${hint}`;
  }
  if (subresource === "*" || named.some(({ subresources }) => subresources.includes(subresource)))
    return undefined;
  return `the resource "${name}" has no subresource "${subresource}"`;
}
