// The decisions of a reconcile, as data. `execute` in context.ts sends them to the API server.
import { apiVersion, type KubeObject } from "../../api/object.ts";
import type { EventDetails, EventType } from "../../client/events.ts";
import type { Collection } from "../../client/resources.ts";
import type { DeleteOptions, PatchType } from "../../client/transport.ts";

export type Write =
  | { op: "create"; collection: Collection; object: KubeObject }
  /** Fails with a conflict if the object has changed since it was read. */
  | { op: "update"; collection: Collection; object: KubeObject; subresource?: string }
  | {
      op: "patch";
      collection: Collection;
      target: KubeObject;
      type: PatchType;
      patch: unknown;
      subresource?: string;
    }
  /** A server-side apply that takes over conflicting fields. */
  | {
      op: "apply";
      collection: Collection;
      object: KubeObject;
      manager: string;
      subresource?: string;
    }
  | { op: "delete"; collection: Collection; target: KubeObject; options?: DeleteOptions }
  | {
      op: "event";
      collection: Collection;
      target: KubeObject;
      type: EventType;
      reason: string;
      message: string;
      details?: EventDetails;
    };

/** The result of a reconcile: ordered writes, and when to requeue. */
export interface Plan {
  writes: Write[];
  /** Milliseconds from now. */
  requeueAfter?: number;
}

export const create = <T extends KubeObject>(collection: Collection<T>, object: T): Write => ({
  op: "create",
  collection: collection as Collection,
  object,
});
export const update = <T extends KubeObject>(collection: Collection<T>, object: T): Write => ({
  op: "update",
  collection: collection as Collection,
  object,
});
export const updateStatus = <T extends KubeObject>(
  collection: Collection<T>,
  object: T,
): Write => ({
  op: "update",
  collection: collection as Collection,
  object,
  subresource: "status",
});
export const patch = <T extends KubeObject>(
  collection: Collection<T>,
  target: T,
  type: PatchType,
  body: unknown,
  subresource?: string,
): Write => ({
  op: "patch",
  collection: collection as Collection,
  target,
  type,
  patch: body,
  ...(subresource ? { subresource } : {}),
});
/** Applies some fields. Fails with a conflict if the object has changed since it was read. */
export const apply = <T extends KubeObject>(
  collection: Collection<T>,
  { metadata: { name, namespace, uid, resourceVersion } }: T,
  fields: Partial<T>,
  options: { manager: string; subresource?: string },
): Write => ({
  op: "apply",
  collection: collection as Collection,
  object: {
    apiVersion: apiVersion(collection),
    kind: collection.kind,
    metadata: { name, namespace, uid, resourceVersion },
    ...fields,
  },
  ...options,
});
/** Deletes with a UID precondition, so that a new object with the same name is not deleted. */
export const remove = <T extends KubeObject>(
  collection: Collection<T>,
  target: T,
  options: DeleteOptions = {},
): Write => ({
  op: "delete",
  collection: collection as Collection,
  target,
  options: { preconditions: { uid: target.metadata.uid }, ...options },
});
export const event = <T extends KubeObject>(
  collection: Collection<T>,
  target: T,
  type: EventType,
  reason: string,
  message: string,
): Write => ({
  op: "event",
  collection: collection as Collection,
  target,
  type,
  reason,
  message,
});
