// Deletes all objects of a custom resource, and waits for their finalizers.

import type { RequestContext } from "../model/request.ts";
import { loopbackUser } from "../model/request.ts";
import { removeCollection } from "../registry/delete.ts";
import type { Registry, Resource } from "../registry/registry.ts";

/**
 * Resolves when no objects remain, or `shouldStop` returns true. It calls neither admission nor
 * conversion webhooks, which are often uninstalled together with their CRD.
 */
export async function deleteObjects(
  registry: Registry,
  served: Resource,
  shouldStop: () => boolean,
): Promise<void> {
  const resource: Resource = { ...served, strategy: {} };
  const context: RequestContext = { user: loopbackUser, skipAdmission: true };
  const { watchCache, storage } = resource;
  while (!shouldStop()) {
    await removeCollection(registry, resource, context, undefined, {}, {});
    if (watchCache.size === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const undo = [
      // A create that was admitted before the deletion began can be stored after it.
      watchCache.listen(({ before }) => (watchCache.size === 0 || !before) && resolve()),
      storage.onReset(resolve),
    ];
    if (watchCache.size > 0) await promise;
    for (const end of undo) end();
  }
}

/** Milliseconds after which a CRD reports that its objects are still there. */
const DELETION_TIMEOUT = 60_000;

/**
 * Waits for a deletion, and reports why the CRD stays if it fails or is overdue.
 * @param report sets the reason and message of the Terminating condition
 */
export async function superviseDeletion(
  deletion: Promise<void>,
  report: (reason: string, message: string) => Promise<void>,
  timeout: number = DELETION_TIMEOUT,
): Promise<void> {
  const overdue = Promise.withResolvers<"overdue">();
  const timer = setTimeout(overdue.resolve, timeout, "overdue");
  timer.unref?.();
  try {
    if ((await Promise.race([deletion, overdue.promise])) !== "overdue") return;
    const why = "could not confirm zero CustomResources remaining: context deadline exceeded";
    // The deletion goes on, whether or not this can be written.
    await Promise.allSettled([report("InstanceDeletionCheck", why)]);
    await deletion;
  } catch (error) {
    await report(
      "InstanceDeletionFailed",
      `could not issue all deletes: ${(error as Error).message}`,
    );
    throw error;
  } finally {
    clearTimeout(timer);
  }
}
