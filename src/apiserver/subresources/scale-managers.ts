// Who manages the number of replicas: an object says it of a field of its own, and its Scale of spec.replicas.
import { decodeManagers, encodeManagers, type Manager, type Managers, withSharedFields } from "../../api/apply/managers.ts";
import { difference, type FieldSet, insert, intersects, union } from "../../api/apply/sets.ts";
import type { ManagedFieldsEntry } from "../../api/gen/meta/v1.ts";
import type { KubeObject } from "../../api/object.ts";

function setOf(path: readonly string[]): FieldSet {
  const set: FieldSet = {};
  insert(
    set,
    path.map((name) => `f:${name}`),
  );
  return set;
}

type Entries = readonly ManagedFieldsEntry[] | undefined;

const managersOf = (entries: Entries): Managers => decodeManagers(entries) ?? new Map<string, Manager>();

const inScale = setOf(["spec", "replicas"]);
const owning = (set: FieldSet, entries: Entries) => [...managersOf(entries)].filter(([, manager]) => intersects(manager.set, set));

/** The managers of an object's Scale. */
export function ofScale(object: KubeObject, path: readonly string[]): ManagedFieldsEntry[] {
  return encodeManagers(
    new Map(owning(setOf(path), object.metadata.managedFields).map(([id, manager]) => [id, { ...manager, set: inScale }])),
  );
}

/** The managers of an object after a write to its Scale. */
export function afterScale(object: KubeObject, path: readonly string[], scale: Entries): ManagedFieldsEntry[] | undefined {
  const [managers, own] = [managersOf(object.metadata.managedFields), setOf(path)];
  const now = new Map(owning(inScale, scale));
  // As upstream, an owner of the replicas stays one while it manages any part of the Scale.
  const staying = managersOf(scale);
  for (const [id, manager] of managers) if (!staying.has(id)) managers.set(id, { ...manager, set: difference(manager.set, own) });
  for (const [id, manager] of now) {
    const before = managers.get(id);
    managers.set(id, { ...manager, apiVersion: before?.apiVersion ?? object.apiVersion!, set: before ? union(before.set, own) : own });
  }
  const entries = encodeManagers(managers);
  return entries.length > 0 ? withSharedFields(entries) : undefined;
}
