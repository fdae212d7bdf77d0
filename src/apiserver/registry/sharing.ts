// Gives the parts that a write leaves equal the identity of the stored ones, so that the results in
// src/api/known-parts.ts apply to them.

import { setKey, withEqualParts } from "../../api/equal.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { hasKnownMember, learnParts, skipsUnchangedParts } from "../../api/known-parts.ts";
import { type MessageSchema, reachableMessages } from "../../api/schema.ts";
import type { MutableObject, Stored } from "../model/object.ts";
import type { Entry } from "../storage/entry.ts";
import type { Body } from "./body.ts";
import { allocationHookOf } from "./registry.ts";
import type { Write } from "./steps.ts";

/** The body of an update of a custom resource, which repeats most of the cached object. */
export function withCachedParts(info: Kind, body: Body, cached: Entry | undefined): Body {
  if (!info.definition || !cached) return body;
  learnParts(cached.object, cached.storedBytes);
  if (!hasKnownMember(cached.object)) return body;
  return { ...body, value: withEqualParts(body.value, cached.object) };
}

const orderMatters = new WeakMap<MessageSchema, boolean>();

/** Raw JSON is served with its keys in the order in which they were sent. */
const hasRawJson = (schema: MessageSchema): boolean =>
  orderMatters.getOrInsertComputed(schema, () =>
    reachableMessages(schema)
      .values()
      .some(({ name }) => name.endsWith(".RawExtension")),
  );

function shareWith(object: MutableObject, old: Stored): void {
  const members = object as object as Record<string, unknown>;
  for (const [name, before] of Object.entries(old))
    if (name !== "metadata" && Object.hasOwn(members, name))
      setKey(members, name, withEqualParts(members[name], before));
  for (const name of ["labels", "annotations"] as const)
    object.metadata[name] &&= withEqualParts(object.metadata[name], old.metadata[name]);
}

export function shareUnchangedParts({ registry, resource, object, old, large }: Write): void {
  // A hook writes its allocations into the object after the pipeline.
  if (!skipsUnchangedParts() || allocationHookOf(registry, resource)?.update) return;
  if (old && !hasRawJson(resource.storageKind.schema)) shareWith(object, old);
  // Validation can then run in slices, and its results serve the next write.
  if (large && resource.info.definition) learnParts(object, Number.POSITIVE_INFINITY);
}
