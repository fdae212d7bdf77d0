// Removes what a manager applied last time, no longer applies, and nobody else manages.
import { fieldSetOf, withNamedFields } from "./fieldset.ts";
import { remove } from "./merge.ts";
import { difference, type FieldSet, intersection, union } from "./sets.ts";
import { mergeTypeOf } from "./types.ts";
import { type VersionedObject, type VersionSchema, withErrorContext } from "./versions.ts";

export interface VersionedSet {
  readonly version: VersionSchema;
  readonly set: FieldSet;
}

const namedFieldsOf = ({ version, set }: VersionedSet): FieldSet =>
  withNamedFields(mergeTypeOf(version.schema), set);
const pathsOf = (version: VersionSchema, { value }: VersionedObject): FieldSet =>
  namedFieldsOf({ version, set: fieldSetOf(mergeTypeOf(version.schema), value) });
const without = (
  { schema }: VersionSchema,
  object: VersionedObject,
  set: FieldSet,
): VersionedObject => object.withValue(remove(mergeTypeOf(schema), object.value, set));

/**
 * @param last the fields that the manager applied before
 * @param managed the current fields of each manager, including this one
 */
export function prune(
  object: VersionedObject,
  last: VersionedSet,
  managed: readonly VersionedSet[],
): VersionedObject {
  const { version } = last;
  const lastPaths = namedFieldsOf(last);
  const merged = withErrorContext("failed to convert merged object to last applied version", () =>
    object.convertTo(version),
  );
  const isLast = (other: VersionedSet): number =>
    Number(other.version.apiVersion === version.apiVersion);
  const lastFirst = managed.toSorted((a, b) => isLast(b) - isLast(a));
  const owned = withErrorContext("failed add back owned items", () =>
    addBackOwned(merged, without(version, merged, lastPaths), lastFirst),
  );
  const pruned = withErrorContext(
    "failed add back dangling items: failed to convert pruned object to last applied version",
    () => owned.convertTo(version),
  );
  // Keep fields that this manager never owned.
  return without(
    version,
    merged,
    intersection(difference(pathsOf(version, merged), pathsOf(version, pruned)), lastPaths),
  );
}

function addBackOwned(
  merged: VersionedObject,
  pruned: VersionedObject,
  managed: readonly VersionedSet[],
): VersionedObject {
  for (const [apiVersion, sets] of Map.groupBy(managed, ({ version }) => version.apiVersion)) {
    const { version } = sets[0]!;
    const set = sets.map(({ set }) => set).reduce((a, b) => union(a, b));
    merged = withErrorContext(`failed to convert merged object at version ${apiVersion}`, () =>
      merged.convertTo(version),
    );
    pruned = withErrorContext(`failed to convert pruned object at version ${apiVersion}`, () =>
      pruned.convertTo(version),
    );
    pruned = without(
      version,
      merged,
      difference(
        pathsOf(version, merged),
        union(pathsOf(version, pruned), namedFieldsOf({ version, set })),
      ),
    );
  }
  return pruned;
}
