// Prepares the old and new objects of a change for display. No I/O.
import { deepEqual } from "../../api/equal.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { redactSecret } from "../../api/rules/redact.ts";

export type ObjectPair<T = KubeObject> = [before: T | undefined, after: T | undefined];

const FIELD_DEPTH = 3;

/** Removes the fields that change on every write. */
export function withoutBookkeeping(object: KubeObject): KubeObject {
  const { managedFields, resourceVersion, ...metadata } = object.metadata;
  return { ...object, metadata };
}

const isMap = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;

/** The paths at which two objects differ. A list counts as one value. */
export function changedFields(
  before: unknown,
  after: unknown,
  path: readonly string[] = [],
): string[] {
  if (deepEqual(before, after)) return [];
  const [a = {}, b = {}] = [before, after];
  if (path.length === FIELD_DEPTH || !isMap(a) || !isMap(b)) return [path.join(".")];
  const own = (map: Record<string, unknown>, key: string) =>
    Object.hasOwn(map, key) ? map[key] : undefined;
  const fields = Object.keys({ ...a, ...b }).flatMap((key) =>
    changedFields(own(a, key), own(b, key), [...path, key]),
  );
  return fields.length > 0 || path.length === 0 ? fields : [path.join(".")];
}

/** Whether a Node update changed only the heartbeat times of its conditions. */
export function isHeartbeat(sides: ObjectPair): boolean {
  const [before, after] = (sides as ObjectPair<core.Node>).map((node) => ({
    ...node,
    status: {
      ...node?.status,
      conditions: node?.status?.conditions?.map(({ lastHeartbeatTime, ...condition }) => condition),
    },
  }));
  return deepEqual(before, after);
}

/**
 * Replaces a Secret's values with the placeholders of `kubectl diff`, which show whether a value
 * changed.
 */
export function hideSecretValues(sides: ObjectPair): ObjectPair {
  const [before, after] = sides as ObjectPair<core.Secret>;
  const hide = (
    own: core.Secret | undefined,
    other: core.Secret | undefined,
    side: string,
  ): core.Secret | undefined =>
    own &&
    redactSecret(own, (valueIn) =>
      (valueIn(other ?? own) ?? valueIn(own)) === valueIn(own) ? "***" : `*** (${side})`,
    );
  return [hide(before, after, "before"), hide(after, before, "after")];
}
