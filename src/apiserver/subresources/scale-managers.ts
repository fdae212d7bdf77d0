// Maps the field managers of an object's replicas to and from spec.replicas of its Scale.
import { decodeManagers, encodeManagers, type Manager, type Managers, withSharedFields } from "../../api/apply/managers.ts";
import { difference, type FieldSet, insert, intersects } from "../../api/apply/sets.ts";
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

const scaleReplicas = setOf(["spec", "replicas"]);
const ownersOf = (set: FieldSet, entries: Entries) => [...managersOf(entries)].filter(([, manager]) => intersects(manager.set, set));

/** The managers of an object's Scale. */
export function managersOfScale(object: KubeObject, path: readonly string[]): ManagedFieldsEntry[] {
  return encodeManagers(
    new Map(
      ownersOf(setOf(path), object.metadata.managedFields).map(([id, manager]) => [
        id,
        { ...manager, apiVersion: "autoscaling/v1", set: scaleReplicas },
      ]),
    ),
  );
}

/** The managers of an object after a write to its Scale. */
export function managersAfterScale(object: KubeObject, path: readonly string[], scale: Entries): ManagedFieldsEntry[] | undefined {
  const [managers, objectReplicas] = [managersOf(object.metadata.managedFields), setOf(path)];
  const [before, scaleManagers] = [new Map(ownersOf(objectReplicas, object.metadata.managedFields)), managersOf(scale)];
  // An update's version is part of its manager's identity. So, as upstream, only appliers stay, and the others get a new entry without a time.
  for (const [id, manager] of before)
    if (!scaleManagers.has(id)) managers.set(id, { ...manager, set: difference(manager.set, objectReplicas) });
  for (const [id, manager] of ownersOf(scaleReplicas, scale))
    if (!before.has(id))
      managers.set(id, { ...manager, apiVersion: object.apiVersion!, time: managers.get(id)?.time, set: objectReplicas });
  const entries = encodeManagers(managers);
  return entries.length > 0 ? withSharedFields(entries) : undefined;
}
