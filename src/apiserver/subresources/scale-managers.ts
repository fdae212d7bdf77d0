// Maps the field managers of an object's replicas to and from spec.replicas of its Scale.
import {
  decodeManagers,
  encodeManagers,
  internFieldSets,
  type Manager,
  type Managers,
} from "../../api/apply/managers.ts";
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

const managersOf = (entries: Entries): Managers =>
  decodeManagers(entries) ?? new Map<string, Manager>();

const scaleReplicas = setOf(["spec", "replicas"]);
const ownersOf = (set: FieldSet, entries: Entries) =>
  [...managersOf(entries)].filter(([, manager]) => intersects(manager.set, set));

/**
 * Returns managedFields for an object's Scale: one entry for each manager that owns the object's
 * replicas field at `path`.
 */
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

/**
 * Returns an object's managedFields after a write to /scale, with the ownership of replicas taken
 * from the Scale's entries.
 */
export function managersAfterScale(
  object: KubeObject,
  path: readonly string[],
  scale: Entries,
): ManagedFieldsEntry[] | undefined {
  const [managers, objectReplicas] = [managersOf(object.metadata.managedFields), setOf(path)];
  const [before, scaleManagers] = [
    new Map(ownersOf(objectReplicas, object.metadata.managedFields)),
    managersOf(scale),
  ];
  // The ID of an Update manager includes its API version, which differs between the object and its
  // Scale. So, as upstream, only Apply managers keep their entry. Update managers get a new entry
  // without a timestamp.
  for (const [id, manager] of before)
    if (!scaleManagers.has(id))
      managers.set(id, { ...manager, set: difference(manager.set, objectReplicas) });
  for (const [id, manager] of ownersOf(scaleReplicas, scale))
    if (!before.has(id))
      managers.set(id, {
        ...manager,
        apiVersion: object.apiVersion!,
        time: managers.get(id)?.time,
        set: objectReplicas,
      });
  const entries = encodeManagers(managers);
  return entries.length > 0 ? internFieldSets(entries) : undefined;
}
