// Reads and writes the fields that a CRD refers to by simple JSON paths, such as ".spec.replicas".

import { roundInt64 } from "../../../api/codec/exact.ts";
import { isObject, type Mutable } from "../../../api/equal.ts";
import type { KubeObject } from "../../../api/object.ts";
import { isInt64 } from "../../../api/structural/formats.ts";
import { stringifyJson } from "../../../platform/bigint-json.ts";

type Object = Record<string, unknown>;

export const pathSegments = (path: string): string[] => path.replace(/^\./, "").split(".");

/** The value at a path, or undefined. */
export function valueAt(object: KubeObject, path: string): unknown {
  let value: unknown = object;
  for (const name of pathSegments(path))
    value = typeof value === "object" && value !== null ? (value as Object)[name] : undefined;
  return value;
}

interface FieldLookup<T> {
  /** Zero or empty if the field is missing. */
  readonly value: T;
  readonly missing?: true;
  readonly error?: string;
}

const goNames: Readonly<Record<string, string>> = {
  string: "string",
  boolean: "bool",
  object: "map[string]interface {}",
};
const goType = (value: unknown): string => {
  if (value === null) return "<nil>";
  if (Array.isArray(value)) return "[]interface {}";
  if (typeof value === "bigint") return "int64";
  return typeof value === "number"
    ? isInt64(value)
      ? "int64"
      : "float64"
    : goNames[typeof value]!;
};
const mismatch = (path: string, value: unknown, expected: string) => {
  const isHuge = typeof value === "number" && Math.abs(value) >= 2 ** 63;
  const shown =
    typeof value === "string" ? value : isHuge ? value.toExponential() : stringifyJson(value);
  return `.${pathSegments(path).join(".")} accessor error: ${shown} is of the type ${goType(value)}, expected ${expected}`;
};

/** The error for a parent of the field that is neither an object nor null. */
export function parentError(object: KubeObject, path: string): string | undefined {
  let value: unknown = object;
  for (const name of pathSegments(path)) {
    if (value === undefined || value === null) return undefined;
    if (!isObject(value)) return mismatch(path, value, "map[string]interface{}");
    value = value[name];
  }
  return undefined;
}

export function integerAt(object: KubeObject, path: string): FieldLookup<number> {
  const error = parentError(object, path);
  if (error) return { value: 0, error };
  const value = valueAt(object, path);
  if (value === undefined) return { value: 0, missing: true };
  if (typeof value === "bigint") return { value: roundInt64(value) };
  return typeof value === "number" && isInt64(value)
    ? { value }
    : { value: 0, error: mismatch(path, value, "int64") };
}

export function textAt(object: KubeObject, path: string): FieldLookup<string> {
  const error = parentError(object, path);
  if (error) return { value: "", error };
  const value = valueAt(object, path);
  if (value === undefined) return { value: "", missing: true };
  return typeof value === "string"
    ? { value }
    : { value: "", error: mismatch(path, value, "string") };
}

/** Sets a field, creating its parents as needed. */
export function setAt(object: Mutable<KubeObject>, path: string, value: unknown): void {
  const names = pathSegments(path);
  const last = names.pop()!;
  let holder = object as unknown as Object;
  for (const name of names) {
    if (typeof holder[name] !== "object" || holder[name] === null) holder[name] = {};
    holder = holder[name] as Object;
  }
  holder[last] = value;
}
