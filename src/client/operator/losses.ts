// The fields that a round trip through another version changes, and the annotation that keeps them.
import { parseJson } from "../../api/codec/exact.ts";
import { deepEqual, isObject, setKey } from "../../api/equal.ts";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { fnv32a } from "../../api/rules/hash.ts";
import { fieldSchemaOf, itemsOf, type Json } from "../../api/structural/fields.ts";
import { identityOf } from "../../api/structural/lists.ts";
import { Buffer } from "../../platform/buffer.ts";
import type { Version } from "../custom-resource.ts";
import { KEY_PREFIX } from "./layout.ts";

const MAX_DEPTH = 100;

type Schema = JSONSchemaProps | undefined;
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
export function setValueAt(
  root: unknown,
  [name, ...rest]: readonly string[],
  value: unknown,
): void {
  if (!isObject(root) || name === undefined) return;
  if (rest.length > 0) {
    if (value !== undefined && memberOf(root, name) === undefined) setKey(root, name, {});
    setValueAt(memberOf(root, name), rest, value);
  } else if (value === undefined) delete root[name];
  else setKey(root, name, value);
}

export function lossesOf(value: unknown, became: unknown, path: string[] = []): Loss[] {
  if (deepEqual(value, became)) return [];
  if (became === undefined) return [{ path, value, isDropped: true }];
  if (!isObject(value) || !isObject(became)) return [{ path, value }];
  return Object.keys({ ...value, ...became })
    .sort()
    .flatMap((name) => lossesOf(memberOf(value, name), memberOf(became, name), [...path, name]));
}

const keyOf = ({ name }: Version): string => KEY_PREFIX + name;

export const isKeyOf = (key: string, version: Version): boolean =>
  key === keyOf(version) || key.startsWith(`${keyOf(version)}.`);

export const sizeOf = (annotations: Annotations): number =>
  Object.entries(annotations).reduce((sum, [key, text]) => sum + Buffer.byteLength(key + text), 0);

// Server-side apply converts an object with and without the fields that its manager has dropped,
// and removes the annotations that only the first has. It cannot remove a part of an annotation. So
// in an applied object, each field that it could remove has an empty annotation as its witness.

/** Says that there are witnesses. If it has a value, that is the key of one witness for all fields. */
const witnessesKeyOf = (version: Version): string => `${keyOf(version)}.witnesses`;

const witnessOf = (version: Version, path: readonly string[]): string =>
  `${keyOf(version)}.${fnv32a(JSON.stringify(path)).toString(36)}`;

/** A copy with only those fields and items that `keeps` accepts, of those that apply can remove. */
function filtered(
  value: unknown,
  schema: Schema,
  path: readonly string[],
  keeps: (path: readonly string[], isDefault: boolean) => boolean,
): unknown {
  const member = (each: unknown, name: string, inner: Schema): unknown[] =>
    keeps([...path, name], deepEqual(each, inner?.default))
      ? [filtered(each, inner, [...path, name], keeps)]
      : [];
  if (isObject(value))
    return Object.fromEntries(
      Object.entries(value).flatMap(([name, each]) =>
        member(each, name, fieldSchemaOf(schema, name)).map((kept) => [name, kept]),
      ),
    );
  if (!Array.isArray(value) || (schema?.["x-kubernetes-list-type"] ?? "atomic") === "atomic")
    return value;
  const keys = schema!["x-kubernetes-list-map-keys"];
  return value.flatMap((item) => {
    const identity = keys?.map((key) => memberOf(item, key) ?? null) ?? item;
    return member(item, identityOf(identity as Json), itemsOf(schema));
  });
}

const schemaAt = ({ schema }: Version, path: readonly string[]): Schema =>
  path.reduce<Schema>(fieldSchemaOf, schema);

/** @param room how many bytes they may take */
function witnessesFor(losses: readonly Loss[], version: Version, room: number): Annotations {
  const witnesses: Record<string, string> = {};
  const add = (path: readonly string[]): boolean => {
    witnesses[witnessOf(version, path)] = "";
    return true;
  };
  for (const { path, value } of losses) {
    for (const depth of path.keys()) add(path.slice(0, depth + 1));
    filtered(value, schemaAt(version, path), path, add);
  }
  const forAll = witnessOf(version, Object.keys(witnesses).sort());
  witnesses[witnessesKeyOf(version)] = "";
  return sizeOf(witnesses) <= room
    ? witnesses
    : { [witnessesKeyOf(version)]: forAll, [forAll]: "" };
}

/**
 * The annotations that keep the losses. Their text does not depend on the order of fields.
 * @param room if they need witnesses, how many bytes are left for annotations
 * @param lacksDefaults whether apply may have dropped a field that has a default. The way back then
 *   needs the annotations even if nothing else is lost.
 */
export function annotationsFor(
  losses: readonly Loss[],
  version: Version,
  room: number | undefined,
  lacksDefaults: boolean,
): Annotations {
  if (losses.length === 0 && !(lacksDefaults && room !== undefined)) return {};
  const defined = losses.map(({ value, ...rest }) =>
    value === undefined ? rest : { ...rest, value },
  );
  const kept = { [keyOf(version)]: identityOf(defined as Json) };
  if (room === undefined) return kept;
  return { ...kept, ...witnessesFor(losses, version, room - sizeOf(kept)) };
}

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
export function savedLosses(annotations: Annotations, version: Version): Loss[] {
  const key = keyOf(version);
  // Stored objects can have an annotation for each field.
  const single = Object.entries(annotations)
    .filter(([name, text]) => text !== "" && name.startsWith(`${key}.`))
    .map(([, text]) => parsed(text))
    .filter(isLoss);
  const losses = parsed(annotations[key] ?? "[]");
  if (!Array.isArray(losses) || !losses.every(isLoss))
    throw new Error(`the annotation ${key} is damaged: undo the edit, or remove it`);
  const forAll = annotations[witnessesKeyOf(version)];
  if (forAll && !Object.hasOwn(annotations, forAll))
    throw new Error(
      `${version.name} has too many fields of its own for server-side apply to remove one: use a patch`,
    );
  if (forAll !== "") return [...single, ...losses];
  const keeps = (path: readonly string[]): boolean =>
    Object.hasOwn(annotations, witnessOf(version, path));
  return losses
    .filter(({ path }) => keeps(path))
    .map((loss) => ({
      ...loss,
      value: filtered(loss.value, schemaAt(version, loss.path), loss.path, keeps),
    }));
}

/** A default in place of a field that apply has dropped would make the API server keep its value. */
export function withoutDroppedDefaults(
  content: unknown,
  annotations: Annotations,
  version: Version,
): unknown {
  const { [witnessesKeyOf(version)]: forAll, ...unwitnessed } = annotations;
  if (forAll !== "") return content;
  const all = witnessesFor(savedLosses(unwitnessed, version), version, Number.POSITIVE_INFINITY);
  return filtered(content, version.schema, [], (path, isDefault) => {
    const key = isDefault && witnessOf(version, path);
    return !key || !Object.hasOwn(all, key) || Object.hasOwn(annotations, key);
  });
}
