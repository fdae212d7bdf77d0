// The fields that a round trip through another version changes, and the annotation that keeps them.
import { parseJson } from "../../api/codec/exact.ts";
import { deepEqual, isComposite, isObject, setKey } from "../../api/equal.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import type { Version } from "../custom-resource.ts";
import { KEY_PREFIX } from "./layout.ts";

const MAX_DEPTH = 100;

type Annotations = Record<string, string>;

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
  isComposite(value) && Object.hasOwn(value, name) ? value[name] : undefined;

export const valueAt = (root: unknown, path: string[]): unknown => path.reduce(memberOf, root);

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
  if (became === undefined) return [{ isDropped: true, path, value }];
  if (!isObject(value) || !isObject(became)) return [{ path, value }];
  return Object.keys({ ...value, ...became })
    .sort()
    .flatMap((name) => lossesOf(memberOf(value, name), memberOf(became, name), [...path, name]));
}

/** Stored objects can have further annotations of a version, whose keys have a suffix. */
const isKeyOf = (key: string, { name }: Version): boolean =>
  `${key}.`.startsWith(`${KEY_PREFIX}${name}.`);

const isLoss = ({ path }: Loss): boolean =>
  /^(spec|status)$/.test(path[0]!) &&
  path.length <= MAX_DEPTH &&
  path.every((name) => typeof name === "string");

/** @throws Error if a user has damaged the annotation */
export function savedLosses(annotations: Annotations = {}, version: Version): Loss[] {
  // A stored annotation holds a list of losses, a single one, or no data.
  const keys = Object.keys(annotations).filter((key) => isKeyOf(key, version));
  return keys.sort().flatMap((key) => {
    const text = annotations[key]!;
    if (text === "" || text.startsWith(KEY_PREFIX)) return [];
    try {
      const losses = [parseJson(text)].flat() as Loss[];
      if (losses.every(isLoss)) return losses;
    } catch {
      // It is no JSON, or has no paths.
    }
    throw new Error(`the annotation ${key} is damaged: undo the edit, or remove it and its fields`);
  });
}

/** The annotations after a conversion, which has restored the fields of `to`. Undefined for none. */
export function withLosses(before: Annotations, losses: Loss[], from: Version, to: Version) {
  const all = Object.entries(before).filter(([key]) => !isKeyOf(key, to) && !isKeyOf(key, from));
  if (losses.length > 0) all.push([KEY_PREFIX + from.name, stringifyJson(losses)]);
  return all.length > 0 ? Object.fromEntries(all) : undefined;
}
