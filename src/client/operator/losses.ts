// The fields that a round trip through another version changes, and the annotation that keeps them.
import { parseJson } from "../../api/codec/exact.ts";
import { deepEqual, isObject, setKey } from "../../api/equal.ts";
import type { Json } from "../../api/structural/fields.ts";
import { identityOf } from "../../api/structural/lists.ts";
import type { Version } from "../custom-resource.ts";
import { KEY_PREFIX } from "./layout.ts";

const MAX_DEPTH = 100;

type Annotations = Readonly<Record<string, string>>;

/** A field that a round trip changes. Without a value, the round trip adds it. */
export interface Loss {
  path: string[];
  value?: unknown;
  /** Whether the round trip drops the field, and does not replace it. */
  isDropped?: boolean;
  /** How many of the field's nearest parents the round trip drops too. Only stored losses have it. */
  parents?: number;
}

export const memberOf = (value: unknown, name: string): unknown =>
  isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;

export const valueAt = (root: unknown, path: readonly string[]): unknown =>
  path.reduce(memberOf, root);

/** Sets or removes a field, and creates its parents. Does nothing below what is no object. */
export function setValueAt(root: unknown, [name, ...rest]: string[], value: unknown): void {
  if (!isObject(root) || name === undefined) return;
  if (rest.length > 0) {
    if (value !== undefined && memberOf(root, name) === undefined) setKey(root, name, {});
    setValueAt(memberOf(root, name), rest, value);
  } else if (value === undefined) delete root[name];
  else setKey(root, name, value);
}

export function lossesOf(value: unknown, became: unknown, path: string[] = []): Loss[] {
  if (deepEqual(value, became)) return [];
  if (value === undefined) return [{ path }];
  if (became === undefined) return [{ path, value, isDropped: true }];
  if (!isObject(value) || !isObject(became)) return [{ path, value }];
  return Object.keys({ ...value, ...became })
    .sort()
    .flatMap((name) => lossesOf(memberOf(value, name), memberOf(became, name), [...path, name]));
}

/** Stored objects can have further annotations of a version, whose keys have a suffix. */
export const isKeyOf = (key: string, { name }: Version): boolean =>
  `${key}.`.startsWith(`${KEY_PREFIX}${name}.`);

/** Its text does not depend on the order of fields. */
export const annotationFor = (losses: Loss[], { name }: Version): Annotations =>
  losses.length > 0 ? { [KEY_PREFIX + name]: identityOf(losses as unknown as Json) } : {};

function isLoss(loss: unknown): loss is Loss {
  const path = memberOf(loss, "path");
  return (
    Array.isArray(path) &&
    path.length <= MAX_DEPTH &&
    path.every((name) => typeof name === "string") &&
    (path[0] === "spec" || path[0] === "status")
  );
}

function parsed(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    // Users can edit an annotation. The caller refuses or ignores what is no loss.
    return undefined;
  }
}

/**
 * The fields of this version that the annotations keep.
 * @throws Error if they cannot be read
 */
export function savedLosses(annotations: Annotations = {}, version: Version): Loss[] {
  const key = KEY_PREFIX + version.name;
  const losses = parsed(annotations[key] ?? "[]");
  if (!Array.isArray(losses) || !losses.every(isLoss))
    throw new Error(`the annotation ${key} is damaged: undo the edit, or remove it`);
  // An operator of kubun 0.10 has stored an annotation for each field.
  const single = Object.entries(annotations)
    .filter(([name, text]) => text !== "" && name.startsWith(`${key}.`))
    .map(([, text]) => parsed(text));
  return [...losses, ...single.filter(isLoss)];
}
