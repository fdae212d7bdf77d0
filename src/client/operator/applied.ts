// Corrects the result of a server-side apply. To find the fields that a manager has dropped, the API
// server converts the object to the version of every other manager and back. It cannot remove a part
// of an annotation, so hidden fields outlast that.
import { parseJson } from "../../api/codec/exact.ts";
import { deepEqual, isObject } from "../../api/equal.ts";
import type { ManagedFieldsEntry } from "../../api/gen/meta/v1.ts";
import type { Collection } from "../resources.ts";
import { convertedTo } from "./conversion.ts";
import type { Fields } from "./managed-fields.ts";
import type { Write } from "./scale.ts";
import { itemIdOf, type Resource } from "./schema-fit.ts";

type Part = "spec" | "status";
/** Gets a member's path, and its value if it is owned as a whole. Returns whether it stays. */
type Visit = (path: string, leaf: unknown) => boolean;

/** A copy of the value without those members of `fields` that `visit` rejects. */
function filtered(value: unknown, fields: Fields, visit: Visit, parent: string): unknown {
  const kept = (name: string, member: unknown, inner: Fields | undefined): unknown[] => {
    if (!inner) return [member];
    const path = `${parent}.${name}`;
    const leaf = Object.keys(inner).length === 0 ? member : undefined;
    return visit(path, leaf) ? [filtered(member, inner, visit, path)] : [];
  };
  if (isObject(value))
    return Object.fromEntries(
      Object.entries(value).flatMap(([name, member]) =>
        kept(name, member, fields[`f:${name}`]).map((each) => [name, each]),
      ),
    );
  if (!Array.isArray(value)) return value;
  const members = Object.keys(fields).filter((member) => /^[kv]:/.test(member));
  const itemOf = (member: string): object => parseJson(member.slice(2)) as object;
  const keys = members[0]?.startsWith("k:") ? Object.keys(itemOf(members[0])) : undefined;
  const byId = new Map(members.map((member) => [itemIdOf(itemOf(member), keys), fields[member]]));
  return value.flatMap((item) => kept(itemIdOf(item, keys), item, byId.get(itemIdOf(item, keys))));
}

const fieldsOf = ({ fieldsV1 }: ManagedFieldsEntry, part: Part): Fields | undefined =>
  (fieldsV1 as Fields | undefined)?.[`f:${part}`];

/** What the managers own of an object in their version, by path. */
function ownedBy(
  entries: ManagedFieldsEntry[],
  object: Resource,
  part: Part,
): Map<string, unknown> {
  const owned = new Map<string, unknown>();
  const add: Visit = (path, leaf) => Boolean(owned.set(path, leaf));
  for (const entry of entries.filter(({ apiVersion }) => apiVersion === object.apiVersion))
    filtered(object[part], fieldsOf(entry, part) ?? {}, add, part);
  return owned;
}

const appliersOf = ({ metadata }: Resource): ManagedFieldsEntry[] =>
  (metadata.managedFields ?? []).filter(({ operation }) => operation === "Apply");

/** The object without what the manager applied before, no longer applies, and nobody else owns. */
export function withoutDroppedFields(
  of: Collection,
  { object, old }: Write,
  part: Part,
  manager: string | undefined,
): Resource {
  const isOwn = (entry: ManagedFieldsEntry): boolean =>
    entry.manager === manager && entry.apiVersion === object.apiVersion;
  const last = old && appliersOf(old).find((entry) => isOwn(entry) && fieldsOf(entry, part));
  if (!last || !appliersOf(object).some(isOwn)) return object;
  const entries = object.metadata.managedFields!.filter((entry) => fieldsOf(entry, part));
  const owned = ownedBy(entries, object, part);
  const dropped = [...ownedBy([last], object, part).keys()].filter((path) => !owned.has(path));
  if (dropped.length === 0) return object;

  const without = (paths: Set<string>): Resource => {
    const rest = filtered(object[part], fieldsOf(last, part)!, (path) => !paths.has(path), part);
    return { ...object, [part]: rest };
  };
  const versions = [...new Set(entries.map(({ apiVersion }) => apiVersion!))].filter(
    (version) => version !== object.apiVersion,
  );
  const ownedOf = (each: Resource): unknown =>
    versions.map((version) => [...ownedBy(entries, convertedTo(of, each, version), part)]);
  const before = ownedOf(object);
  const isUnowned = (...paths: string[]): boolean =>
    deepEqual(ownedOf(without(new Set(paths))), before);
  // One conversion usually answers for all.
  return without(
    new Set(isUnowned(...dropped) ? dropped : dropped.filter((path) => isUnowned(path))),
  );
}

/**
 * Why the result of an apply must be refused. If a conversion on the way leaves out a field, because
 * that depends on another manager's, the API server takes it for a dropped one.
 */
export function applyProblemOf({ object, old }: Write, part: Part): string | undefined {
  const now = ownedBy(appliersOf(object), object, part);
  const lost =
    old &&
    ownedBy(appliersOf(object), old, part)
      .keys()
      .find((path) => !now.has(path));
  return (
    lost &&
    `server-side apply would lose ${lost}, because another field manager uses another version: use a patch`
  );
}
