// Decides which writes would lose data in a conversion. A conversion webhook cannot refuse them,
// because it cannot tell them from reads.
import { deepEqual } from "../../api/equal.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { type CustomResource, type Version, versionsOf } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { convertedTo } from "./conversion.ts";
import { standInOf, standInProblemOf, storageVersionOf } from "./layout.ts";
import { isKeyOf, type Loss, savedLosses } from "./losses.ts";
import type { Write } from "./scale.ts";

/**
 * Whether an update changes only what controllers keep in order. An object that is older than a
 * rule must still be able to lose its finalizers, and to move to a new version.
 */
export function isBookkeeping({ object, old }: Write): boolean {
  const ignored = { finalizers: [], ownerReferences: [], managedFields: [], resourceVersion: "" };
  const content = (each: KubeObject): object => ({
    ...each,
    metadata: { ...each.metadata, ...ignored },
  });
  return old !== undefined && deepEqual(content(object), content(old));
}

function failureOf(of: Collection, object: KubeObject, { name }: Version): string | undefined {
  try {
    convertedTo(of, object, `${of.group}/${name}`);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

function statusLossesOf({ metadata }: KubeObject, version: Version): Loss[] {
  try {
    return savedLosses(metadata.annotations ?? {}, version).filter(
      ({ path }) => path[0] === "status",
    );
  } catch {
    // The conversion reports a damaged annotation.
    return [];
  }
}

/** Whoever may edit the annotations may not always write the status. */
function statusProblemOf({ object, old }: Write, version: Version): string | undefined {
  if (!old || !Reflect.get(old, "status")) return undefined;
  const before = statusLossesOf(old, version);
  const isNew = (loss: Loss): boolean => !before.some((each) => deepEqual(each, loss));
  const changed = statusLossesOf(object, version).find(isNew);
  return (
    changed &&
    `an annotation cannot change ${changed.path.join(".")}: leave out those of operator.kubun.dev`
  );
}

/** Why a write must be refused, if it must. */
export function lossProblemOf(of: Collection, write: Write): string | undefined {
  const { object, old } = write;
  const isBookkept = isBookkeeping(write);
  const isDeleted = Boolean(old?.metadata.deletionTimestamp);
  if (isBookkept && isDeleted) return undefined;
  // A write can also remove the label.
  if (standInOf(object) || (old && standInOf(old))) return standInProblemOf(object);
  const storage = storageVersionOf(of as CustomResource<KubeObject>);
  const keys = Object.keys(object.metadata.annotations ?? {});
  for (const version of versionsOf(of)) {
    if (version.name === parseApiVersion(object.apiVersion!).version) continue;
    const isNeeded = version.name === storage || (version.name === of.version && !isBookkept);
    if (!isNeeded && !keys.some((key) => isKeyOf(key, version))) continue;
    const failure = failureOf(of, object, version);
    // `finalize` may have to write an object that did not fit before.
    const mayStayUnfit = old && (isDeleted || !isNeeded);
    if (failure && !(mayStayUnfit && failureOf(of, old, version))) return failure;
    const problem = statusProblemOf(write, version);
    if (problem) return problem;
  }
}
