// Helpers that several subresources share.
import type { FeatureGates } from "../../api/features/gates.ts";
import type { KubeObject } from "../../api/object.ts";
import type { Entry } from "../storage/entry.ts";

export const readWholeObject = (entry: Entry): Entry => entry;

/** Keeps everything unchanged except what `take` copies. */
export function updateOnly<T extends KubeObject>(
  take: (next: T, old: T, gates: FeatureGates) => Partial<T>,
): (next: T, old: T, gates: FeatureGates) => void {
  return (next, old, gates) => {
    const taken = take({ ...next }, old, gates);
    for (const key of Object.keys(next) as (keyof T)[]) if (key !== "metadata") delete next[key];
    const { managedFields, resourceVersion } = next.metadata;
    Object.assign(next, old, taken);
    next.metadata = { ...old.metadata, resourceVersion, managedFields };
  };
}
