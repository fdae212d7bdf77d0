// Helpers that several subresources share.

import type { FeatureGates } from "../../api/features/gates.ts";
import type { KubeObject } from "../../api/object.ts";
import type { Entry } from "../storage/entry.ts";

export const readWholeObject = (entry: Entry): Entry => entry;

/** The metadata that such a subresource takes from the request, and so validates. */
const takenMetadata = [
  "generateName",
  "uid",
  "resourceVersion",
  "deletionGracePeriodSeconds",
  "managedFields",
] as const;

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
    const taken = takenMetadata.map((field) => [field, next.metadata[field]]);
    Object.assign(next, old, updatedFields);
    next.metadata = { ...old.metadata, ...Object.fromEntries(taken) };
  };
}
