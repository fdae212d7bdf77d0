// Checks the result of a server-side apply. To find the fields that a manager has
// dropped, the API server converts the object to the version of every other manager and back.
import { parseJson } from "../../api/codec/exact.ts";
import type { Json } from "../../api/structural/fields.ts";
import { identityOf } from "../../api/structural/lists.ts";
import { memberOf } from "./losses.ts";
import type { Fields } from "./managed-fields.ts";
import type { Write } from "./scale.ts";

/** Returns a function that finds a member of `fields` in the value. */
function finderIn(value: unknown, fields: Fields): (member: string) => unknown {
  if (!Array.isArray(value)) return (member) => memberOf(value, member.slice(2));
  const keyed = Object.keys(fields).find((member) => member.startsWith("k:"));
  const keys = keyed && Object.keys(parseJson(keyed.slice(2)) as object);
  const idOf = (item: unknown): string =>
    identityOf((keys ? keys.map((key) => memberOf(item, key) ?? null) : item) as Json);
  const items = new Map(value.map((item) => [idOf(item), item]));
  return (member) => items.get(idOf(parseJson(member.slice(2))));
}

/** The path of one of the fields that only `before` has. */
function removedPath(fields: Fields, before: unknown, after: unknown): string[] | undefined {
  if (before === undefined) return undefined;
  if (after === undefined) return [];
  const inBefore = finderIn(before, fields);
  const inAfter = finderIn(after, fields);
  for (const [member, inner] of Object.entries(fields)) {
    const path = member !== "." && removedPath(inner, inBefore(member), inAfter(member));
    if (path) return [member.slice(2), ...path];
  }
}

/**
 * Why the result of an apply must be refused. If a conversion on the way gives a stand-in, the API
 * server takes the fields that this lacks for dropped ones, although their manager still has them.
 * @param part the other one is ignored by this write
 */
export function applyProblemOf(
  { object, old }: Write,
  part: "spec" | "status",
): string | undefined {
  for (const { operation, apiVersion, fieldsV1 } of object.metadata.managedFields ?? []) {
    const fields = (fieldsV1 as Fields | undefined)?.[`f:${part}`];
    if (operation !== "Apply" || apiVersion !== object.apiVersion || !fields) continue;
    const path = removedPath(fields, memberOf(old, part), memberOf(object, part));
    if (path)
      return `server-side apply would lose ${[part, ...path].join(".")}, because the object cannot be converted to the version of another field manager: use a patch`;
  }
}
