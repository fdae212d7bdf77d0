// Validates a value against a CRD's schema, with the errors of kube-openapi. Validation ratchets:
// an update may keep invalid values unchanged.

import { stringifyJson } from "../../platform/bigint-json.ts";
import { compileRegex } from "../cel/library/regex.ts";
import { runeCount } from "../cel/model/values.ts";
import { deepEqual, isObject } from "../equal.ts";
import type { FeatureGates } from "../features/gates.ts";
import type { JSONSchemaProps } from "../gen/apiextensions/v1.ts";
import { MAX_CAUSES } from "../status.ts";
import type { Errors } from "../validation/errors.ts";
import { fieldSchemaOf, itemsOf, type Json } from "./fields.ts";
import { enforcedFormat, hasFormat, isInRange, isInt64 } from "./formats.ts";

/** The correlated old value in an update. */
export interface CorrelatedOldValue {
  readonly value: Json;
}

type Object = { [name: string]: Json };

interface SchemaError {
  /** Empty for an error without a field path. */
  readonly path: string;
  readonly message: string;
  readonly report: (errors: Errors, path: string) => void;
}

/**
 * A schema's errors and match count. If no anyOf or oneOf branch is valid, the errors of the branch
 * with most matches are reported.
 */
class Result {
  errors: SchemaError[] = [];
  matches = 0;

  add(path: string, message: string, report?: SchemaError["report"]): void {
    this.#addError({
      path,
      message,
      report: report ?? ((errors, at) => errors.invalid(at, "", message)),
    });
  }
  /** Keeps one more error than a Status lists, so that the Status can say that it is truncated. */
  #addError(found: SchemaError): void {
    if (this.errors.length <= MAX_CAUSES && !this.errors.some((f) => f.message === found.message))
      this.errors.push(found);
  }
  /** Adds an error whose path upstream includes only in the message. */
  addWithoutPath(message: string): void {
    this.add("", message, (errors, at) => errors.invalid(at || "<nil>", "", message));
  }
  merge({ errors, matches }: Result): void {
    for (const f of errors) this.#addError(f);
    this.matches += matches;
  }
  get valid(): boolean {
    return this.errors.length === 0;
  }
}

/**
 * @param at the path of the value. As upstream, it prefixes each error's field path but not the
 *   path inside the message.
 */
export function checkSchema(
  value: Json,
  schema: JSONSchemaProps,
  errors: Errors,
  before?: CorrelatedOldValue,
  at = "",
): void {
  for (const { path, report } of new Checker(errors.gates).check(value, schema, "", before).errors)
    report(errors, [at, path.replace(/^\./, "")].filter(Boolean).join("."));
}

/** Also matches BigInts, which represent integers that a double cannot hold exactly. */
const numeric = (v: Json): v is number => typeof v === "number" || typeof v === "bigint";

/** Returns the name of a value's JSON type, as used in upstream's error messages. */
function typeOf(v: Json): string {
  if (v === null) return "null";
  if (Array.isArray(v)) return "array";
  if (numeric(v)) return typeof v === "bigint" || isInt64(v) ? "integer" : "number";
  return typeof v === "boolean" ? "boolean" : typeof v;
}

function typesOf(schema: JSONSchemaProps): string[] {
  if (schema["x-kubernetes-int-or-string"]) return ["integer", "string"];
  return schema.type ? [schema.type] : [];
}

const numberFormats: Readonly<Record<string, string>> = { integer: "int64", number: "float64" };

class Checker {
  readonly #gates: FeatureGates;

  constructor(gates: FeatureGates) {
    this.#gates = gates;
  }

  check(value: Json, schema: JSONSchemaProps, path: string, before?: CorrelatedOldValue): Result {
    const result = new Result();
    this.#checkType(value, schema, path, result);
    if (value === null) {
      this.#checkEnum(value, schema, path, result);
      return isUnchanged(value, before, schema) ? new Result() : result;
    }
    if (schema.anyOf || schema.oneOf || schema.allOf || schema.not)
      result.merge(this.#checkCombinators(value, schema, path));
    result.matches++;
    if (typeof value === "string") this.#checkString(value, schema, path, result);
    if (numeric(value)) this.#checkNumber(value, schema, path, result);
    if (Array.isArray(value)) this.#checkArray(value, schema, path, result, before);
    this.#checkEnum(value, schema, path, result);
    if (isObject(value)) this.#checkObject(value, schema, path, result, before);
    result.matches++;
    return !result.valid && isUnchanged(value, before, schema) ? new Result() : result;
  }

  #checkType(value: Json, schema: JSONSchemaProps, path: string, result: Result): void {
    const types = typesOf(schema);
    const format = enforcedFormat(schema, this.#gates);
    if (types.length === 0 && !format) return;
    result.matches++;
    const actual = typeOf(value);
    if (value === null && (schema.nullable || types.length === 0)) return;
    const fits = types.includes(actual) || (actual === "integer" && types.includes("number"));
    // A string with a format is validated by the format check.
    if (
      fits ||
      (format &&
        !types.includes("number") &&
        !types.includes("integer") &&
        (actual === "string" || actual === "array"))
    ) {
      result.matches++;
      return;
    }
    // If the schema has a format, upstream reports the value's format instead of its type. Numbers
    // are int64 or float64.
    const isFormat =
      format !== undefined && actual !== "string" && actual !== "array" && value !== null;
    const given = isFormat ? (numberFormats[actual] ?? "") : actual;
    const message = `${path} in body must be of type ${isFormat ? format : types.join(",")}: ${JSON.stringify(given)}`;
    result.add(path, message, (errors, at) => errors.typeInvalid(at, given, message));
  }

  #checkEnum(value: Json, { enum: allowed }: JSONSchemaProps, path: string, result: Result): void {
    result.matches++;
    // Upstream truncates a fraction before comparing it with an integer.
    const truncated = typeof value === "number" ? Math.trunc(value) : value;
    if (
      !allowed ||
      allowed.some((v) => deepEqual(v, value) || (numeric(v as Json) && v === truncated))
    )
      return;
    const values = allowed.map((v) => (typeof v === "string" ? v : stringifyJson(v)));
    result.add(path, `${path} in body should be one of ${stringifyJson(allowed)}`, (errors, at) =>
      errors.notSupported(at, value, values, true),
    );
  }

  #checkString(value: string, schema: JSONSchemaProps, path: string, result: Result): void {
    const { maxLength, minLength, pattern } = schema;
    const invalid = (message: string) =>
      result.add(path, message, (errors, at) => errors.invalid(at, value, message));
    result.matches++;
    const length = runeCount(value);
    if (maxLength !== undefined && length > maxLength)
      result.add(path, `${path} in body should be at most ${maxLength} chars long`, (errors, at) =>
        errors.tooLong(at, maxLength),
      );
    else if (minLength !== undefined && length < minLength) {
      const message = `${path} in body should be at least ${minLength} chars long`;
      if (this.#gates.has("CRDTooShortErrors"))
        result.add(path, message, (errors, at) => errors.tooShort(at, minLength));
      else invalid(message);
    } else if (pattern && !compileRegex(pattern).matcher(value).find())
      invalid(`${path} in body should match '${pattern}'`);
    const format = enforcedFormat(schema, this.#gates);
    if (!format || schema.type === "integer" || schema.type === "number") return;
    result.matches++;
    if (!hasFormat(value, format)) {
      const message = `${path} in body must be of type ${format}: ${stringifyJson(value)}`;
      result.add(path, message, (errors, at) => errors.typeInvalid(at, value, message));
    }
  }

  #checkNumber(value: number, schema: JSONSchemaProps, path: string, result: Result): void {
    const { multipleOf, maximum, exclusiveMaximum, minimum, exclusiveMinimum } = schema;
    const invalid = (message: string) =>
      result.add(path, message, (errors, at) => errors.invalid(at, value, message));
    result.matches++;
    const format = enforcedFormat(schema, this.#gates);
    // A bound that does not fit the format makes every value invalid.
    if (format)
      for (const [what, n] of Object.entries({
        Checked: value,
        MultipleOf: multipleOf,
        "Minimum boundary": minimum,
        "Maximum boundary": maximum,
      }))
        if (n !== undefined && !isInRange(n, schema.type, format))
          result.addWithoutPath(
            `${what} value must be of type ${schema.type} with format ${format} in ${path}`,
          );
    if (multipleOf !== undefined && !isMultiple(value, multipleOf))
      invalid(`${path} in body should be a multiple of ${multipleOf}`);
    if (minimum !== undefined && (exclusiveMinimum ? value <= minimum : value < minimum))
      invalid(
        `${path} in body should be greater than ${exclusiveMinimum ? "" : "or equal to "}${minimum}`,
      );
    if (maximum !== undefined && (exclusiveMaximum ? value >= maximum : value > maximum))
      invalid(
        `${path} in body should be less than ${exclusiveMaximum ? "" : "or equal to "}${maximum}`,
      );
  }

  #tooFew(
    size: number,
    min: number,
    what: "items" | "properties",
    path: string,
    result: Result,
  ): void {
    const message = `${path} in body should have at least ${min} ${what}`;
    result.add(path, message, (errors, at) =>
      this.#gates.has("CRDTooShortErrors")
        ? errors.tooFew(at, size, min)
        : errors.invalid(at, size, message),
    );
  }

  #checkArray(
    value: Json[],
    schema: JSONSchemaProps,
    path: string,
    result: Result,
    before?: CorrelatedOldValue,
  ): void {
    const { minItems, maxItems, uniqueItems } = schema;
    const items = itemsOf(schema);
    const found = before && correlateOldItems(schema, before.value);
    if (items)
      for (const [i, item] of value.entries())
        result.merge(this.check(item, items, `${path}[${i}]`, found?.(item)));
    if (minItems !== undefined && value.length < minItems)
      this.#tooFew(value.length, minItems, "items", path, result);
    if (maxItems !== undefined && value.length > maxItems)
      result.add(path, `${path} in body should have at most ${maxItems} items`, (errors, at) =>
        errors.tooMany(at, value.length, maxItems),
      );
    if (uniqueItems && value.some((v, i) => value.slice(0, i).some((w) => deepEqual(v, w))))
      result.add(path, `${path} in body shouldn't contain duplicates`);
    result.matches += 2;
  }

  #checkObject(
    value: Object,
    schema: JSONSchemaProps,
    path: string,
    result: Result,
    before?: CorrelatedOldValue,
  ): void {
    const {
      minProperties,
      maxProperties,
      properties = {},
      additionalProperties,
      required = [],
    } = schema;
    const size = Object.keys(value).length;
    if (minProperties !== undefined && size < minProperties)
      this.#tooFew(size, minProperties, "properties", path, result);
    if (maxProperties !== undefined && size > maxProperties)
      result.add(
        path,
        `${path} in body should have at most ${maxProperties} properties`,
        (errors, at) => errors.tooMany(at, size, maxProperties),
      );
    const old = isObject(before?.value) ? before.value : undefined;
    // kind and apiVersion do not ratchet, because conversion hides changes to them.
    const oldValueOf = (name: string): CorrelatedOldValue | undefined =>
      old &&
      Object.hasOwn(old, name) &&
      !(path === "" && (name === "kind" || name === "apiVersion"))
        ? { value: old[name]! }
        : undefined;
    if (additionalProperties === false)
      for (const name of Object.keys(value).filter((key) => !Object.hasOwn(properties, key))) {
        const message = `${path}.${name} in body is a forbidden property`;
        result.add(path, message, (errors, at) => errors.invalid(at, name, message));
      }
    if (typeof additionalProperties === "object")
      for (const name in value)
        if (!Object.hasOwn(properties, name))
          result.merge(
            this.check(value[name]!, additionalProperties, `${path}.${name}`, oldValueOf(name)),
          );
    for (const name in properties)
      if (Object.hasOwn(value, name))
        result.merge(
          this.check(
            value[name]!,
            properties[name]!,
            path === "" ? name : `${path}.${name}`,
            oldValueOf(name),
          ),
        );
    for (const name of required)
      if (!Object.hasOwn(value, name))
        result.add(`${path}.${name}`, `${path}.${name} in body is required`, (errors, at) =>
          errors.required(at),
        );
    result.matches++;
  }

  /** Checks allOf, anyOf, oneOf and not. */
  #checkCombinators(
    value: Json,
    { anyOf = [], oneOf = [], allOf = [], not }: JSONSchemaProps,
    path: string,
  ): Result {
    const result = new Result();
    const check = (schema: JSONSchemaProps) => this.check(value, schema, path);
    const best = (results: readonly Result[]) =>
      results.reduce((a, b) => (b.matches > a.matches ? b : a));
    const name = JSON.stringify(path);
    if (anyOf.length > 0) {
      const results = anyOf.map(check);
      const matching = results.find((r) => r.valid);
      if (!matching) result.addWithoutPath(`${name} must validate at least one schema (anyOf)`);
      result.merge(matching ?? best(results));
    }
    if (oneOf.length > 0) {
      const results = oneOf.map(check);
      const matching = results.filter((r) => r.valid);
      if (matching.length === 1) result.merge(matching[0]!);
      else {
        const why =
          matching.length === 0
            ? "Found none valid"
            : `Found ${matching.length} valid alternatives`;
        result.addWithoutPath(`${name} must validate one and only one schema (oneOf). ${why}`);
        if (matching.length === 0) result.merge(best(results));
      }
    }
    if (allOf.length > 0) {
      const results = allOf.map(check);
      for (const r of results) result.merge(r);
      const matching = results.filter((r) => r.valid).length;
      if (matching < results.length)
        result.addWithoutPath(
          `${name} must validate all the schemas (allOf)${matching === 0 ? ". None validated" : ""}`,
        );
    }
    if (not && check(not).valid)
      result.addWithoutPath(`${name} must not validate the schema (not)`);
    return result;
  }
}

/**
 * Whether an update left a value unchanged. Only values that the schema describes can be compared.
 */
export function isUnchanged(
  value: Json,
  before: CorrelatedOldValue | undefined,
  schema: JSONSchemaProps | undefined,
): boolean {
  if (!before || !schema) return false;
  const old = before.value;
  if (Array.isArray(value)) {
    const oldValueOf = correlateOldItems(schema, old);
    if (!oldValueOf) return deepEqual(value, old);
    return (
      value.length === (old as Json[]).length &&
      value.every((item) => isUnchanged(item, oldValueOf(item), itemsOf(schema)))
    );
  }
  if (!isObject(value)) return deepEqual(value, old);
  if (!isObject(old) || Object.keys(value).length !== Object.keys(old).length) return false;
  return Object.entries(value).every(
    ([name, field]) =>
      Object.hasOwn(old, name) &&
      isUnchanged(field, { value: old[name]! }, fieldSchemaOf(schema, name)),
  );
}

/** Correlates list elements with their old values. Only map lists can be correlated. */
export function correlateOldItems(
  schema: JSONSchemaProps,
  old: Json,
): ((item: Json) => CorrelatedOldValue | undefined) | undefined {
  if (schema["x-kubernetes-list-type"] !== "map" || !Array.isArray(old)) return undefined;
  const keys = schema["x-kubernetes-list-map-keys"] ?? [];
  /** Returns undefined for an item that lacks one of its keys. */
  const keyOf = (item: Json) =>
    isObject(item) && keys.every((key) => Object.hasOwn(item, key) && typeof item[key] !== "object")
      ? stringifyJson(keys.map((key) => item[key]))
      : undefined;
  const known = new Map(old.map((item) => [keyOf(item), item]));
  return (item) => {
    const key = keyOf(item);
    const value = key === undefined ? undefined : known.get(key);
    return value === undefined ? undefined : { value };
  };
}

/** Tolerates floating-point error, so that 0.3 is a multiple of 0.1. */
function isMultiple(value: number | bigint, of: number): boolean {
  if (typeof value === "bigint" && Number.isInteger(of) && of !== 0)
    return value % BigInt(of) === 0n;
  const times = Number(value) / of;
  return (
    Number.isInteger(times) ||
    (!Number.isInteger(of) && Math.abs(times - Math.round(times)) < 1e-9 * Math.abs(times))
  );
}
