// Moves the entries of `managedFields` from retired versions to the current one. The API server
// refuses every server-side apply to an object that has an entry of a version that it lacks.
import { isObject } from "../../api/equal.ts";
import type { ManagedFieldsEntry } from "../../api/gen/meta/v1.ts";
import type { KubeObject } from "../../api/object.ts";

/** A set of fields, in the format FieldsV1. */
export interface Fields {
  [member: string]: Fields;
}

const fieldsOf = ({ fieldsV1 }: ManagedFieldsEntry): Fields => (fieldsV1 ?? {}) as Fields;
const isEmpty = (fields: Fields): boolean => Object.keys(fields).length === 0;

function union(a: Fields, b: Fields): Fields {
  const result = { ...a };
  for (const [member, inner] of Object.entries(b)) result[member] = union(a[member] ?? {}, inner);
  return result;
}

/** The fields that the value has. Lists' items are not looked at. */
function present(fields: Fields, value: unknown): Fields {
  if (!isObject(value)) return fields;
  return Object.fromEntries(
    Object.entries(fields).flatMap(([member, inner]) => {
      if (!member.startsWith("f:")) return [[member, inner]];
      if (!Object.hasOwn(value, member.slice(2))) return [];
      const kept = present(inner, value[member.slice(2)]);
      return isEmpty(kept) && !isEmpty(inner) ? [] : [[member, kept]];
    }),
  );
}

/** The value's fields that are not in `owned`. */
function unowned(value: unknown, owned: Fields): Fields {
  if (!isObject(value)) return {};
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, inner]) => {
      const ownedInner = owned[`f:${name}`];
      // An atomic object is owned as a whole.
      if (ownedInner && isEmpty(ownedInner)) return [];
      const fields = unowned(inner, ownedInner ?? {});
      return ownedInner && isEmpty(fields) ? [] : [[`f:${name}`, fields]];
    }),
  );
}

/**
 * The object's managedFields without retired versions. A manager keeps the fields that the current
 * version has too. If it loses a field of the spec or the status, it also gets that part's unowned
 * fields, because the conversion has derived them from its own.
 */
export function withoutRetiredEntries(
  object: KubeObject,
  apiVersion: string,
  isRetired: (apiVersion: string | undefined) => boolean,
): ManagedFieldsEntry[] {
  const entries = object.metadata.managedFields ?? [];
  const owned = entries.map(fieldsOf).reduce(union, {});
  const moved = (entry: ManagedFieldsEntry): ManagedFieldsEntry => {
    const before = fieldsOf(entry);
    let fields = present(before, object);
    for (const part of ["spec", "status"]) {
      const member = `f:${part}`;
      if (JSON.stringify(before[member]) === JSON.stringify(fields[member])) continue;
      const derived = unowned(Reflect.get(object, part), owned[member] ?? {});
      if (!isEmpty(derived)) fields = union(fields, { [member]: derived });
    }
    return { ...entry, apiVersion, fieldsV1: fields };
  };
  const byManager = new Map<string, ManagedFieldsEntry>();
  for (const original of entries) {
    const entry = isRetired(original.apiVersion) ? moved(original) : original;
    const key = JSON.stringify([
      entry.manager,
      entry.operation,
      entry.apiVersion,
      entry.subresource,
    ]);
    const twin = byManager.get(key);
    byManager.set(
      key,
      twin ? { ...entry, fieldsV1: union(fieldsOf(twin), fieldsOf(entry)) } : entry,
    );
  }
  return [...byManager.values()];
}
