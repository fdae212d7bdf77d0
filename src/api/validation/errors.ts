// Collects validation errors, with the messages of k8s.io/apimachinery/pkg/util/validation/field.

import { stringifyJson } from "../../platform/bigint-json.ts";
import type { FeatureGates } from "../features/gates.ts";
import { type FieldError, invalid, StatusError } from "../status.ts";

/** How Go's field.Error prints the value: strings quoted, objects as JSON. */
function formatValue(value: unknown): string {
  return value === undefined ? "null" : stringifyJson(value);
}

/** A value as upstream prints its internal types: with all fields, under their Go names. */
export const asGoStruct = <T extends object>(
  value: T | undefined,
  fields: readonly (keyof T & string)[],
): object =>
  Object.fromEntries(fields.map((f) => [f[0]!.toUpperCase() + f.slice(1), value?.[f] ?? null]));

/**
 * The maximum total length of one validation's errors. Each error can quote a large value, so the
 * total can exceed the object's size.
 */
const MAX_TOTAL_LENGTH = 2 * 1024 * 1024;

/**
 * Aborts a validation that has found too many errors. Silently truncating the list would be unsafe:
 * an update ignores errors that the stored object already has, so an invalid update could be
 * accepted if its new errors were cut off.
 */
export class TooManyErrors extends StatusError {
  readonly errors: readonly FieldError[];
  constructor(errors: readonly FieldError[]) {
    super(invalid({ kind: "Object" }, "", errors).status);
    this.errors = errors;
  }
}

/** The errors of checks that are the same in every Kubernetes version. */
export class ErrorList {
  readonly list: FieldError[] = [];
  /**
   * Field paths that upstream does not validate further, because they are invalid as a whole or
   * cannot have changed.
   */
  readonly skipped = new Set<string>();
  #length = 0;

  #add(reason: FieldError["reason"], field: string, message: string): void {
    if (this.#length > MAX_TOTAL_LENGTH) throw new TooManyErrors(this.list);
    this.#length += field.length + message.length;
    this.list.push({ reason, field, message });
  }
  required(field: string, detail = ""): void {
    this.#add("FieldValueRequired", field, detail ? `Required value: ${detail}` : "Required value");
  }
  invalid(field: string, value: unknown, detail: string): void {
    this.#add(
      "FieldValueInvalid",
      field,
      `Invalid value: ${formatValue(value)}${detail && `: ${detail}`}`,
    );
  }
  /** For a value that is too large or too sensitive to show. */
  invalidOmitted(field: string, detail: string): void {
    this.#add("FieldValueInvalid", field, `Invalid value: ${detail}`);
  }
  /** A value of another type than the schema's. */
  typeInvalid(field: string, value: unknown, detail: string): void {
    this.#add("FieldValueTypeInvalid", field, `Invalid value: ${formatValue(value)}: ${detail}`);
  }
  /** With `ordered`, the supported values are not sorted. */
  notSupported(field: string, value: unknown, supported: readonly string[], ordered = false): void {
    const list = (ordered ? supported : [...supported].sort()).map(formatValue).join(", ");
    this.#add(
      "FieldValueNotSupported",
      field,
      `Unsupported value: ${formatValue(value)}: supported values: ${list}`,
    );
  }
  duplicate(field: string, value: unknown, detail = ""): void {
    this.#add(
      "FieldValueDuplicate",
      field,
      `Duplicate value: ${formatValue(value)}${detail && `: ${detail}`}`,
    );
  }
  forbidden(field: string, detail: string): void {
    this.#add("FieldValueForbidden", field, `Forbidden: ${detail}`);
  }
  internal(field: string, detail: string): void {
    this.#add("InternalError", field, `Internal error: ${detail}`);
  }
  notFound(field: string, value: unknown, detail = ""): void {
    this.#add(
      "FieldValueNotFound",
      field,
      `Not found: ${formatValue(value)}${detail && `: ${detail}`}`,
    );
  }
  tooLong(field: string, bytes: number): void {
    this.#add(
      "FieldValueTooLong",
      field,
      `Too long: may not be more than ${bytes} ${bytes === 1 ? "byte" : "bytes"}`,
    );
  }
  tooShort(field: string, min: number): void {
    this.#add(
      "FieldValueTooShort",
      field,
      `Too short: must be at least ${min} ${min === 1 ? "character" : "characters"}`,
    );
  }
  tooFew(field: string, actual: number, min: number): void {
    this.#add(
      "FieldValueTooFew",
      field,
      `Too few: ${actual}: must have at least ${min} ${min === 1 ? "item" : "items"}`,
    );
  }
  tooMany(field: string, actual: number, max: number): void {
    this.#add(
      "FieldValueTooMany",
      field,
      `Too many: ${actual}: must have at most ${max} ${max === 1 ? "item" : "items"}`,
    );
  }

  /** Excludes a field and its children from schema-based validation, such as the enum checks. */
  skip(field: string): void {
    this.skipped.add(field);
  }
  /** Adds one Invalid for each message that a name check returned. */
  invalidEach(field: string, value: string, messages: readonly string[]): void {
    for (const s of messages) this.invalid(field, value, s);
  }
  /** Adds an error unless the number is zero or more. */
  nonNegative(field: string, value: number | undefined): void {
    if (value !== undefined && value < 0)
      this.invalid(field, value, "must be greater than or equal to 0");
  }
  checkPort(field: string, value: number | undefined): void {
    if (value === undefined || !Number.isInteger(value) || value < 1 || value > 65535) {
      this.invalid(field, value ?? 0, "must be between 1 and 65535, inclusive");
    }
  }
}

/** The errors of checks that may depend on the Kubernetes version and its feature gates. */
export class Errors extends ErrorList {
  readonly gates: FeatureGates;

  constructor(gates: FeatureGates) {
    super();
    this.gates = gates;
  }
}

export const IMMUTABLE = "field is immutable";

/**
 * Validates one kind. `old` is the stored object on an update.
 * @param subresource the target of the update; absent or "" for the main resource
 */
export type Validator<T = never> = (
  object: T,
  errors: Errors,
  old: T | undefined,
  subresource?: string,
) => void;
