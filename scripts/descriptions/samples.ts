// Builds the objects with which the rules of a kind are probed.
import { decodeJson } from "../../src/api/codec/json.ts";
import { FeatureGates } from "../../src/api/features/gates.ts";
import type { Kind } from "../../src/api/kinds/model/kind.ts";
import type { FieldSchema, MessageSchema } from "../../src/api/schema.ts";
import { existsIn, kubernetesVersions } from "../../src/api/version.ts";

/** The fields that lead from an object to a value. A list stands for its first element. */
export type Path = readonly FieldSchema[];
/** A value at a path. Undefined leaves the field unset, but creates its parents. */
export type Setting = readonly [path: Path, value: unknown];
type Json = Record<string, unknown>;

/** Matches what is derived from a sample, and so is no constant of the rules. */
export const SAMPLE_PATTERN = /sample|c2FtcGxl|777\d/i;

export const isObject = (field: FieldSchema): boolean =>
  field.message?.json === "OBJECT" && !field.map && !field.any;

/** The key of a field's description. An inlined field belongs to the message that declares it. */
export function keyOf(message: MessageSchema, field: FieldSchema): string {
  const inlined = message.fields.find((f) => f.inline && f.message!.jsonFields.includes(field));
  return inlined ? keyOf(inlined.message!, field) : `${message.name}.${field.json}`;
}

function element(field: FieldSchema, variant: 0 | 1, depth: number): unknown {
  if (field.values) return field.values.values.filter(Boolean).at(-variant);
  switch (field.message?.json ?? field.type) {
    case "OBJECT": {
      const fields = field.message!.jsonFields.slice(0, depth > 0 ? undefined : 1);
      return Object.fromEntries(fields.map((f) => [f.json, sample(f, variant, depth - 1)]));
    }
    case "string":
      return `sample${variant}`;
    case "bytes":
      return btoa(`sample${variant}`);
    case "bool":
      return variant === 0;
    case "TIME":
      return `777${variant}-01-01T00:00:00Z`;
    case "MICRO_TIME":
      return `777${variant}-01-01T00:00:00.000000Z`;
    case "DURATION":
      return `777${variant}s`;
    case "QUANTITY":
      return `777${variant + 1}`;
    case "STRING_LIST":
      return [`sample${variant}`];
    default:
      return field.message && field.message.json !== "INT_OR_STRING"
        ? { description: `sample${variant}` }
        : 7770 + variant;
  }
}

export function wrap(field: FieldSchema, value: unknown): unknown {
  if (field.map) return { cpu: value };
  return field.list ? [value] : value;
}

/** One of two different values for a field. Below `depth` levels, a message has only its first field. */
export const sample = (field: FieldSchema, variant: 0 | 1, depth: number): unknown =>
  wrap(field, element(field, variant, depth));

/** Values on which the rules branch, of fields that are no enums. */
const knownValues: Readonly<Record<string, readonly string[]>> = {
  "k8s.io.api.rbac.v1.Subject.kind": ["User", "ServiceAccount"],
};

export const isSwitch = (field: FieldSchema): boolean => !!field.values || field.type === "bool";

/** The values of a field on which a rule is likely to branch. */
export function alternatives(message: MessageSchema, field: FieldSchema): readonly unknown[] {
  if (field.values) return field.values.values.map((value) => wrap(field, value));
  if (field.type === "bool") return [wrap(field, true), wrap(field, false)];
  if (isObject(field)) return [wrap(field, {}), sample(field, 0, 2)];
  return knownValues[`${message.name}.${field.json}`] ?? [sample(field, 0, 0)];
}

/** Settings of one field each, for the fields of the message at `path`. */
export const settingsAt = (message: MessageSchema, path: Path): Setting[] =>
  message.jsonFields.flatMap((field) =>
    alternatives(message, field).map((value): Setting => [[...path, field], value]),
  );

function assign(object: Json, [path, value]: Setting): void {
  let parent = object;
  for (const field of path.slice(0, -1)) {
    parent[field.json] ??= wrap(field, {});
    const child = parent[field.json];
    parent = (field.list ? (child as Json[])[0] : child) as Json;
  }
  const { json } = path.at(-1)!;
  if (value === undefined) delete parent[json];
  else parent[json] = structuredClone(value);
}

/** An object with only these settings, as the API server decodes it. */
export function objectWith(kind: Kind, settings: readonly Setting[]): Json {
  const object: Json = {};
  for (const setting of settings) assign(object, setting);
  return decodeJson(kind.schema, object).object;
}

/** The message at a path, or undefined if the object lacks it. */
export function messageAt(object: Json, path: Path): Json | undefined {
  let value: Json | undefined = object;
  for (const field of path) {
    const child: unknown = value?.[field.json];
    value = (field.list ? (child as Json[] | undefined)?.[0] : child) as Json | undefined;
  }
  return value;
}

const allGates: readonly FeatureGates[] = kubernetesVersions.map(
  (version) => new FeatureGates({}, version),
);

/** The default gates of each version that has the kind and the fields of a path, oldest first. */
export const gatesFor = (kind: Kind, path: Path): FeatureGates[] =>
  allGates.filter(({ version }) => [kind, ...path].every((part) => existsIn(version, part)));

export interface Place {
  readonly path: Path;
  readonly message: MessageSchema;
}

/** Every place of a message within a kind. Recursive messages are entered once. */
export function* placesIn(message: MessageSchema, path: Path): Generator<Place> {
  yield { path, message };
  for (const field of message.jsonFields)
    if (isObject(field) && !path.some((outer) => outer.message === field.message))
      yield* placesIn(field.message!, [...path, field]);
}
