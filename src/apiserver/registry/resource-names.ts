// Finds a resource by one of the names that kubectl accepts for it.
import type { Kind } from "../../api/kinds/model/kind.ts";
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
