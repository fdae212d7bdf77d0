// Checks the field types of a configuration file. Without this check, the string "false" would
// count as true.
import { parseDuration } from "../codec/time.ts";
import { isObject } from "../equal.ts";

/**
 * A scalar type, a list as `[item]`, an object as `{ field: shape }`, or a map with any keys as
 * `{ "*": value }`.
 */
export type Shape = keyof typeof scalars | readonly [Shape] | Fields;

export interface Fields {
  readonly [field: string]: Shape;
}

function isDuration(value: unknown): boolean {
  try {
    return typeof value === "string" && parseDuration(value) >= 0;
  } catch {
    return false;
  }
}

const scalars = {
  string: ["a string", (value: unknown) => typeof value === "string"],
  integer: ["a whole number", Number.isInteger],
  number: ["a number", Number.isFinite],
  boolean: ["true or false", (value: unknown) => typeof value === "boolean"],
  duration: ["a duration such as 10s", isDuration],
  any: ["anything", () => true],
} as const;

const isList = (shape: readonly [Shape] | Fields): shape is readonly [Shape] =>
  Array.isArray(shape);

const fieldOf = (shape: Fields, name: string): Shape | undefined =>
  Object.hasOwn(shape, name) ? shape[name] : shape["*"];

/**
 * Describes a value for an error. A value given for a string, object or list may be a secret, so
 * only its type is shown.
 */
function describe(value: unknown, shape: Shape): string {
  if (value === null) return "empty";
  if (typeof value === "object") return Array.isArray(value) ? "a list" : "an object";
  if (shape === "string") return `a ${typeof value}; put the value in quotes`;
  return typeof shape === "string" ? JSON.stringify(value) : `a ${typeof value}`;
}

export interface Mismatch {
  readonly message: string;
  readonly isUnknownField: boolean;
}

/**
 * Everything in a value that differs from a shape. A field that is null counts as absent, as in Go.
 */
export function* shapeMismatches(value: unknown, shape: Shape, path = ""): Generator<Mismatch> {
  const expected = (type: string): Mismatch => ({
    message: `${path && `${path}: `}must be ${type}, not ${describe(value, shape)}`,
    isUnknownField: false,
  });
  if (typeof shape === "string") {
    const [type, matches] = scalars[shape];
    if (!matches(value)) yield expected(type);
  } else if (isList(shape)) {
    if (!Array.isArray(value)) yield expected("a list");
    else
      for (const [i, item] of value.entries())
        yield* shapeMismatches(item, shape[0], `${path}[${i}]`);
  } else if (!isObject(value)) yield expected("an object");
  else
    for (const [name, inner] of Object.entries(value)) {
      const at = path ? `${path}.${name}` : name;
      const field = fieldOf(shape, name);
      if (field === undefined)
        yield { message: `unknown field ${JSON.stringify(at)}`, isUnknownField: true };
      else if (inner !== null && inner !== undefined) yield* shapeMismatches(inner, field, at);
    }
}

/**
 * Removes null fields, so that destructuring defaults apply to a field that was left empty in the
 * YAML.
 */
function withoutNulls(value: unknown, shape: Shape | undefined): unknown {
  if (shape === undefined || typeof shape === "string") return value;
  if (isList(shape)) return (value as unknown[]).map((item) => withoutNulls(item, shape[0]));
  const fields = Object.entries(value as object).flatMap(([name, inner]) => {
    const field = fieldOf(shape, name);
    if (inner !== null && inner !== undefined) return [[name, withoutNulls(inner, field)]];
    // For an object type that has no fields, only the key's presence matters, so `identity:` is
    // read as `identity: {}`.
    return isObject(field) && Object.keys(field).length === 0 ? [[name, {}]] : [];
  });
  return Object.fromEntries(fields);
}

/**
 * Validates a parsed value against a shape, and returns the value without its null fields.
 * @param unknownFields what to do about fields that the shape lacks; a function is called with a
 *   message for each
 * @throws Error that names every field with the wrong type
 */
export function validateShape<T>(
  value: unknown,
  shape: Shape,
  unknownFields: "reject" | "ignore" | ((message: string) => void),
): T {
  const problems: string[] = [];
  for (const { message, isUnknownField } of shapeMismatches(value, shape)) {
    if (!isUnknownField) problems.push(message);
    else if (unknownFields === "reject") problems.push(`strict decoding error: ${message}`);
    else if (unknownFields !== "ignore") unknownFields(message);
  }
  if (problems.length > 0) throw new Error(problems.join(", "));
  return withoutNulls(value, shape) as T;
}
