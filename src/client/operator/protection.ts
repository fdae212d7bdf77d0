// Decides which writes a conversion would fail or damage. A conversion webhook cannot refuse them,
// because it cannot tell them from reads.
import { deepEqual } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { versionsOf } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { convertedTo, type Resource, versionsInUse } from "./conversion.ts";
import { type Loss, savedLosses } from "./losses.ts";
import { HiddenPartError } from "./restore.ts";
import type { Write } from "./scale.ts";

/** Why one of the versions in use cannot show the object. */
export function failureOf(of: Collection, object: Resource, isWrite: boolean): Error | undefined {
  // Without its managers, the object is not taken for one that an apply has stripped.
  const whole = { ...object, metadata: { ...object.metadata, managedFields: [] } };
  try {
    for (const apiVersion of versionsInUse(of)) convertedTo(of, whole, apiVersion, isWrite);
  } catch (error) {
    return error as Error;
  }
}

/** An object that was stored before the rule applied must still get a status, and be finalized. */
function refusalOf(of: Collection, { object, old }: Write): Error | undefined {
  const failure = failureOf(of, object, true);
  const keepsSpec = old && deepEqual((object as Resource).spec, (old as Resource).spec);
  return failure && keepsSpec && failureOf(of, old, true) ? undefined : failure;
}

/**
 * The object with annotations that agree with its edit, which the API server may store without a
 * conversion. Returns why not if the edit is unclear: the next webhook's conversion would decide it.
 */
export function settled(of: Collection, write: Write): Resource | string {
  const { object } = write;
  const refusal = refusalOf(of, write);
  if (refusal?.cause instanceof HiddenPartError) return refusal.message;
  // A default may still correct it.
  if (failureOf(of, object, false)) return object;
  const { metadata } = versionsInUse(of).reduce(
    (each, version) => convertedTo(of, convertedTo(of, each, version), object.apiVersion!),
    object,
  );
  return { ...object, metadata };
}

function statusLossesOf(of: Collection, { metadata }: KubeObject): Loss[] {
  return versionsOf(of).flatMap((version) => {
    try {
      return savedLosses(metadata.annotations, version).filter(({ path }) => path[0] === "status");
    } catch {
      // The conversion reports a damaged annotation.
      return [];
    }
  });
}

/** Whoever may edit the annotations may not always write the status. */
function statusProblemOf(of: Collection, { object, old }: Write): string | undefined {
  if (!old || !(old as Resource).status) return undefined;
  const before = statusLossesOf(of, old);
  const isNew = (loss: Loss): boolean => !before.some((each) => deepEqual(each, loss));
  const changed = statusLossesOf(of, object).find(isNew);
  return (
    changed &&
    `an annotation cannot change ${changed.path.join(".")}: leave out those of operator.kubun.dev`
  );
}

/** Why a write must be refused, if it must. */
export const writeProblemOf = (of: Collection, write: Write): string | undefined =>
  refusalOf(of, write)?.message ?? statusProblemOf(of, write);
