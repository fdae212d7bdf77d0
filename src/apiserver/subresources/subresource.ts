// Helpers that several subresources share.
import type { FeatureGates } from "../../api/features/gates.ts";
import type { KubeObject } from "../../api/object.ts";
import type { Entry } from "../storage/entry.ts";

export const readWholeObject = (entry: Entry): Entry => entry;

/**
 * Builds a subresource's `prepare` function, which resets the new object to the old one except for
 * the fields that `pickFields` returns.
 */
export function updateOnly<T extends KubeObject>(
  pickFields: (next: T, old: T, gates: FeatureGates) => Partial<T>,
): (next: T, old: T, gates: FeatureGates) => void {
  return (next, old, gates) => {
    const updatedFields = pickFields({ ...next }, old, gates);
    for (const key of Object.keys(next) as (keyof T)[]) if (key !== "metadata") delete next[key];
    const { managedFields, resourceVersion } = next.metadata;
    Object.assign(next, old, updatedFields);
    next.metadata = { ...old.metadata, resourceVersion, managedFields };
  };
}
