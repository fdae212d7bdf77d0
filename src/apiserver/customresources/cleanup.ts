// Deletes all objects of a custom resource, and waits for their finalizers.

import type { RequestContext } from "../model/request.ts";
import { removeCollection } from "../registry/delete.ts";
import type { Registry, Resource } from "../registry/registry.ts";

/** Resolves when no objects remain, or `shouldStop` returns true. */
export async function deleteObjects(
  registry: Registry,
  resource: Resource,
  context: RequestContext,
  shouldStop: () => boolean,
): Promise<void> {
  const { watchCache, storage } = resource;
  while (!shouldStop()) {
    await removeCollection(registry, resource, context, undefined, {}, {});
    if (watchCache.size === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const undo = [
      watchCache.listen(() => watchCache.size === 0 && resolve()),
      storage.onReset(resolve),
    ];
    if (watchCache.size > 0) await promise;
    for (const end of undo) end();
  }
}
