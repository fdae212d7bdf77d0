// Deletes an object that can't be read from the store, without admission, finalizers or
// preconditions (KEP-3926).

import type { FeatureGates } from "../../api/features/gates.ts";
import { conflict, invalid, notFound, type StatusError } from "../../api/status.ts";
import { ErrorList } from "../../api/validation/errors.ts";
import type { RequestContext } from "../model/request.ts";
import { Entry } from "../storage/entry.ts";
import { objectKey } from "../storage/keys.ts";
import { checkDeleteOptions, type DeleteOptions, type DeleteResult } from "./delete.ts";
import { groupResourceOf } from "./read.ts";
import type { Resource } from "./registry.ts";
import { loadServedView } from "./view.ts";

const OPTION = "ignoreStoreReadErrorWithClusterBreakingPotential";
const conflictingOptions = [
  "propagationPolicy",
  "orphanDependents",
  "gracePeriodSeconds",
  "preconditions",
] as const;

/**
 * Whether the request asks for an unsafe deletion. The option is ignored unless its feature gate is
 * on.
 */
export const isUnsafeDelete = (options: DeleteOptions, gates: FeatureGates): boolean =>
  options[OPTION] === true && gates.enabled("AllowUnsafeMalformedObjectDeletion");

/** Builds the 422 error for an invalid use of the option. */
export function invalidUnsafeDeleteError(reasons: readonly string[]): StatusError {
  const errors = new ErrorList();
  for (const why of reasons) errors.invalid(OPTION, true, why);
  return invalid({ group: "meta.k8s.io", kind: "DeleteOptions" }, "", errors.list);
}

export async function removeUnreadable(
  resource: Resource,
  context: RequestContext,
  namespace: string | undefined,
  name: string,
  options: DeleteOptions,
): Promise<DeleteResult> {
  checkDeleteOptions(options);
  const others = conflictingOptions.filter((field) => options[field] !== undefined);
  if (others.length > 0)
    throw invalidUnsafeDeleteError(others.map((field) => `cannot be set together with .${field}`));
  context.audit?.annotate("apiserver.k8s.io/unsafe-delete-ignore-read-error", "");
  const { storage, watchCache } = resource;
  const key = objectKey(namespace, name);
  const found = await storage.deleteUnreadable(
    watchCache,
    key,
    Boolean(context.dryRun || options.dryRun?.length),
    (entry) =>
      Promise.try(() => loadServedView(resource, entry)).then(
        () => true,
        () => false,
      ),
  );
  if (found === "absent") throw notFound(groupResourceOf(resource), name);
  if (found === "unreadable")
    return {
      entry: new Entry(key, 0, { metadata: { name, namespace } }),
      deletedImmediately: true,
      unreadable: true,
    };
  throw conflict(
    groupResourceOf(resource),
    name,
    "unsafe deletion is not allowed because the object is decodable from storage",
  );
}
