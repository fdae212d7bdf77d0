// The errors of strict decoding: unknown and duplicate fields, in upstream's words and order.

import { isObject } from "../../api/equal.ts";
import { MAX_STRICT_ERRORS } from "../../api/limits.ts";

/** What a parser found besides the value. */
export interface Duplicates {
  /** Paths of duplicate fields. */
  readonly duplicates?: readonly string[];
  /** The YAML parser's own message about duplicates, if any. */
  readonly duplicatesMessage?: string;
}

/** The errors for duplicate fields. Those of YAML are one error of several lines. */
export const duplicateErrors = ({ duplicates = [], duplicatesMessage }: Duplicates): string[] =>
  duplicatesMessage === undefined
    ? duplicates.map((path) => `duplicate field "${path}"`)
    : [duplicatesMessage];

/** The warnings for an error: one for each duplicate YAML key. */
export const warningsOf = (error: string): string[] =>
  error.startsWith("yaml: ") ? error.split(/\n\s*/).slice(1) : [error];

const pathIn = (error: string): string => error.slice(error.indexOf('"') + 1, -1);

/**
 * Orders errors as a decoder meets their fields.
 * @param isSorted whether the decoder got the keys in alphabetical order, as it does from YAML and
 *   from a patch
 */
function inReadingOrder(errors: readonly string[], value: unknown, isSorted: boolean): string[] {
  if (errors.length < 2) return [...errors];
  const wanted = new Set<string>();
  for (const path of errors.map(pathIn))
    for (const { index } of path.matchAll(/[.[]|$/g)) wanted.add(path.slice(0, index));
  const positions = new Map<string, number>();
  const visit = (node: unknown, path: string): void => {
    if (path !== "" && !wanted.has(path)) return;
    positions.set(path, positions.size);
    if (Array.isArray(node)) for (const [i, item] of node.entries()) visit(item, `${path}[${i}]`);
    if (!isObject(node)) return;
    const keys = Object.keys(node);
    for (const key of isSorted ? keys.sort() : keys)
      if (path !== "" || key !== "") visit(node[key], path === "" ? key : `${path}.${key}`);
  };
  visit(value, "");
  const positionOf = (error: string): number => positions.get(pathIn(error)) ?? positions.size;
  return errors.toSorted((a, b) => positionOf(a) - positionOf(b));
}

/** The errors of JSON that is decoded into a struct, which has no duplicates of unknown fields. */
export function structErrors(
  value: unknown,
  unknownFields: readonly string[],
  { duplicates = [] }: Duplicates,
): string[] {
  const unknown = unknownFields.map(pathIn);
  const known = duplicates.filter(
    (path) => !unknown.some((other) => path === other || path.startsWith(`${other}.`)),
  );
  const errors = [...unknownFields, ...duplicateErrors({ duplicates: [...new Set(known)] })];
  return inReadingOrder(errors, value, false);
}

/** The errors of a value that is read twice: for duplicates, and then with sorted keys. */
export const sortedErrors = (
  value: unknown,
  unknownFields: readonly string[],
  duplicates: readonly string[],
): string[] => [...duplicates, ...inReadingOrder(unknownFields, value, true)];

const operationFields: ReadonlySet<string> = new Set(["op", "path", "from", "value"]);

/** The errors of a JSON patch's own members. */
export function jsonPatchErrors(patch: unknown, found: Duplicates): string[] {
  const unknown = (Array.isArray(patch) ? patch : []).flatMap((operation, i) =>
    Object.keys(isObject(operation) ? operation : {})
      .filter((name) => !operationFields.has(name))
      .map((name) => `unknown field "[${i}].${name}"`),
  );
  const errors = structErrors(patch, unknown.slice(0, MAX_STRICT_ERRORS), found);
  return errors.map((error) => `json patch ${error}`);
}
