// Checks an applied configuration against its type (structured-merge-diff, typed/validate.go).

import { stringifyJson } from "../../platform/bigint-json.ts";
import { isObject } from "../equal.ts";
import { PartMemo } from "../known-parts.ts";
import type { ListType, MergeType, Scalar, SetType } from "../merge-type.ts";
import { goText } from "../patch/errors.ts";
import { formatPath } from "./sets.ts";
import { listElementKey } from "./types.ts";

/** A configuration that its type does not allow. */
export class TypedError extends Error {
  override name = "TypedError";
}

const scalarOf = (value: unknown): string =>
  typeof value === "number" || typeof value === "bigint" ? "numeric" : typeof value;

const matchesScalar = (scalar: Scalar, value: unknown): boolean =>
  scalar === "any scalar" ? typeof value !== "object" : scalar === scalarOf(value);

function goType(value: unknown): string {
  if (typeof value !== "object") return typeof value === "boolean" ? "bool" : typeof value;
  return Array.isArray(value) ? "[]interface {}" : "map[string]interface {}";
}

function mismatch(expected: Scalar | "map" | "list", value: unknown): string {
  if (expected === "numeric") return `expected numeric (int or float), got ${goType(value)}`;
  if (expected !== "string") return `expected ${expected}, got &{${goText(value)}}`;
  const literal =
    typeof value === "object" ? `${goType(value)}{${stringifyJson(value).slice(1, -1)}}` : value;
  return `expected string, got &value.valueUnstructured{Value:${literal}}`;
}

/** Explains why an element has no valid key. */
function keyProblem(type: ListType | SetType, element: unknown): string {
  if (type.kind === "set") {
    if (Array.isArray(element)) return "not supported: associative list with lists as elements";
    return `associative list without keys has an element that's ${element === null ? "an explicit null" : "a map type"}`;
  }
  if (!isObject(element))
    return `associative list with keys may not have ${element === null ? "a null element" : "non-map elements"}`;
  const keys = type.keys.map((key) => JSON.stringify(key)).join(" ");
  return `associative list with keys has an element that omits all key fields [${keys}] (and doesn't have default values for any key fields)`;
}

interface ValidateOptions {
  readonly allowDuplicates?: boolean;
  /** Outside of the metadata, an error then names a value's type instead of the value. */
  readonly isSecret?: boolean;
  /** An element of a keyed list needs each of its keys, not only one. */
  readonly requiresAllKeys?: boolean | undefined;
}

const missingKey = (type: ListType | SetType, element: unknown): string | undefined =>
  type.kind === "list" && isObject(element)
    ? type.keys.find((key) => element[key] === undefined && type.defaults[key] === undefined)
    : undefined;

/** Parts that fit a type, if duplicates are allowed and one key is enough. */
const fitsType = new PartMemo();

class Validator {
  readonly #path: string[] = [];
  readonly #options: ValidateOptions;

  constructor(options: ValidateOptions) {
    this.#options = options;
  }

  value(type: MergeType | undefined, value: unknown): void {
    if (type === undefined) this.#fail("field not declared in schema");
    if (value === null || type.kind === "untyped") return;
    const isLenient = this.#options.allowDuplicates && !this.#options.requiresAllKeys;
    if (isLenient && fitsType.get(value, type)) return;
    if (type.kind === "struct" || type.kind === "map") {
      if (!isObject(value)) this.#mismatch("map", value);
      for (const key in value)
        this.#validateChild(
          `f:${key}`,
          type.kind === "map" ? type.element : type.field(key),
          value[key],
        );
    } else if (type.kind !== "leaf" || type.element) {
      if (!Array.isArray(value)) this.#mismatch("list", value);
      const keys = type.kind === "leaf" ? value.map((_, i) => `i:${i}`) : this.#keys(type, value);
      if (type.element)
        for (const [i, key] of keys.entries()) this.#validateChild(key, type.element, value[i]);
    } else if (type.underlying) this.value(type.underlying, value);
    else if (type.scalar && !matchesScalar(type.scalar, value)) this.#mismatch(type.scalar, value);
    if (isLenient) fitsType.set(value, type, true);
  }

  #validateChild(element: string, type: MergeType | undefined, value: unknown): void {
    if (value === undefined) return;
    this.#path.push(element);
    this.value(type, value);
    this.#path.pop();
  }

  #keys(type: ListType | SetType, list: readonly unknown[]): string[] {
    const seen = new Set<string>();
    return list.map((element, i) => {
      const missing = this.#options.requiresAllKeys && missingKey(type, element);
      if (missing)
        this.#fail(
          `element ${i}: associative list with keys has an element that omits key field "${missing}" (and doesn't have default value)`,
        );
      const key = (type.kind === "set" ? typeof element !== "object" : isObject(element))
        ? listElementKey(type, element)
        : undefined;
      if (key === undefined) this.#fail(`element ${i}: ${keyProblem(type, element)}`);
      if (seen.has(key) && !this.#options.allowDuplicates)
        this.#fail(`duplicate entries for key ${formatPath([key])}`);
      seen.add(key);
      return key;
    });
  }

  #mismatch(expected: Scalar | "map" | "list", value: unknown): never {
    const isHidden = this.#options.isSecret && this.#path[0] !== "f:metadata";
    this.#fail(isHidden ? `expected ${expected}, got ${goType(value)}` : mismatch(expected, value));
  }

  #fail(why: string): never {
    throw new TypedError(`${formatPath(this.#path)}: ${why}`);
  }
}

/** @throws {TypedError} for the first value that does not fit */
export const validateTyped = (
  type: MergeType,
  object: unknown,
  options: ValidateOptions = {},
): void => new Validator(options).value(type, object);
