// Decides which writes a conversion would fail or damage. A conversion webhook cannot refuse them,
// because it cannot tell them from reads.
import { deepEqual } from "../../api/equal.ts";
import { versionsOf } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { convertedTo, versionsInUse } from "./conversion.ts";
import { type Loss, savedLosses } from "./losses.ts";
import { HiddenPartError } from "./restore.ts";
import type { Write } from "./scale.ts";
import type { Resource } from "./schema-fit.ts";

/** Why a version in use cannot show the object. Otherwise, a write after a round trip to each. */
export function roundTrips(of: Collection, object: Resource, isWrite = true): Resource | Error {
  // Without its managers, the object is not taken for one that an apply has stripped.
  let result: Resource = { ...object, metadata: { ...object.metadata, managedFields: [] } };
  try {
    for (const version of versionsInUse(of)) {
      const view = convertedTo(of, result, version, isWrite);
      if (isWrite) result = convertedTo(of, view, object.apiVersion!);
    }
    return result;
  } catch (error) {
    return error as Error;
  }
}

/** An object that was stored before the rule applied must still get a status, and be finalized. */
const staysUnfit = (of: Collection, { object, old }: Write): boolean =>
  deepEqual(object.spec, old?.spec) && roundTrips(of, old!) instanceof Error;

/**
 * The object with annotations that agree with its edit, which the API server may store without a
 * conversion. Returns why not if the edit is unclear: the next webhook's conversion would decide it.
 */
export function settled(of: Collection, { object, old }: Write): Resource | string {
  const result = roundTrips(of, object);
  const { annotations } = (result instanceof Error ? object : result).metadata;
  // A default may still correct any other failure.
  const isUnclear = result instanceof Error && result.cause instanceof HiddenPartError;
  if (isUnclear && !staysUnfit(of, { object, old })) return result.message;
  return { ...object, metadata: { ...object.metadata, annotations } };
}

/** Why a write must be refused, if it must. */
export function writeProblemOf(of: Collection, { object, old }: Write): string | undefined {
  const result = roundTrips(of, object);
  if (result instanceof Error) return staysUnfit(of, { object, old }) ? undefined : result.message;
  // Whoever may edit the annotations may not always write the status.
  const statusOf = ({ metadata }: Resource): Loss[] =>
    versionsOf(of)
      .flatMap((version) => savedLosses(metadata.annotations, version))
      .filter(({ path }) => path[0] === "status");
  const kept = old?.status ? statusOf(object) : [];
  if (kept.length === 0) return undefined;
  const before = ([old, settled(of, { object: old!, old })] as Resource[]).flatMap(statusOf);
  const changed = kept.find((loss) => !before.some((each) => deepEqual(each, loss)));
  return changed && `an annotation cannot change ${changed.path.join(".")}: leave it as it is`;
}
