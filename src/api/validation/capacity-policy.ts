// Validates the request policy of a shared device's capacity (pkg/apis/resource/validation,
// validateRequestPolicy).
import type * as resource from "../gen/resource/v1.ts";
import { formatQuantity, parseQuantity } from "../quantity.ts";
import type { Errors } from "./errors.ts";

const MAX_VALUES = 10;
const MAX_INT64 = 9_223_372_036_854_775_807n;
const NANOS_PER_MILLI = 1_000_000n;
const NANOS_PER_UNIT = 1_000_000_000n;

const nano = (text: string): bigint => parseQuantity(text).nano;
/** Divides a quantity by `unit`, which is given in billionths, and rounds up. */
const inUnits = (text: string, unit: bigint): bigint => (nano(text) + unit - 1n) / unit;

function validateValues(
  list: readonly string[],
  defaultValue: string,
  capacity: string,
  field: string,
  errors: Errors,
): void {
  list.forEach((value, i) => {
    if (i > 0 && nano(list[i - 1]!) > nano(value))
      errors.invalid(`${field}[${i}]`, value, "values must be sorted in ascending order");
  });
  if (list.length > MAX_VALUES) return errors.tooMany(field, list.length, MAX_VALUES);
  const unit = errors.gates.enabled("DRAFractionalCapacityRange") ? 1n : NANOS_PER_UNIT;
  list.forEach((value, i) => {
    if (nano(value) > nano(capacity))
      errors.invalid(`${field}[${i}]`, value, `option is larger than capacity value: ${capacity}`);
    if (list.findIndex((other) => inUnits(other, unit) === inUnits(value, unit)) < i)
      errors.duplicate(`${field}[${i}]`, value);
  });
  if (!list.some((value) => nano(value) === nano(defaultValue)))
    errors.invalid(
      field,
      defaultValue,
      "default value is not valid according to the requestPolicy",
    );
}

function validateRange(
  { min, max, step }: resource.CapacityRequestPolicyRange,
  defaultValue: string,
  capacity: string,
  field: string,
  errors: Errors,
): void {
  if (min === undefined)
    return errors.required(`${field}.min`, "required when validRange is defined");
  const invalid = (name: string, value: string, message: string): void =>
    errors.invalid(`${field}.${name}`, value, message);
  if (nano(min) > nano(capacity))
    invalid("min", min, `min is larger than capacity value: ${capacity}`);
  if (nano(defaultValue) < nano(min))
    invalid("default", defaultValue, `default is less than min: ${min}`);
  if (max !== undefined) {
    if (nano(min) > nano(max)) invalid("max", min, `min is larger than max: ${max}`);
    if (nano(max) > nano(capacity))
      invalid("max", max, `max is larger than capacity value: ${capacity}`);
    if (nano(defaultValue) > nano(max))
      invalid("default", defaultValue, `default is more than max: ${max}`);
  }
  const given = Object.entries({ default: defaultValue, min, max, step }).filter(
    (entry): entry is [string, string] => entry[1] !== undefined,
  );
  const isFractional =
    errors.gates.enabled("DRAFractionalCapacityRange") &&
    given.some(([, value]) => nano(value) % NANOS_PER_UNIT !== 0n);
  const unit = isFractional ? NANOS_PER_MILLI : NANOS_PER_UNIT;
  const problemOf = (value: string): string | undefined => {
    const units = inUnits(value, unit);
    if (isFractional)
      return nano(value) % unit !== 0n || units > MAX_INT64 || units < -MAX_INT64
        ? "value cannot be represented as a milli value"
        : undefined;
    if (nano(value) < 0n) return "must be greater than or equal to 0";
    return units > MAX_INT64 ? `must not be larger than ${MAX_INT64}` : undefined;
  };
  const unsafe = given.filter(([, value]) => problemOf(value));
  const reportUnsafe = (): void => {
    for (const [name, value] of unsafe) invalid(name, value, problemOf(value)!);
  };
  if (isFractional && unsafe.length > 0) return reportUnsafe();
  if (step === undefined) return;
  if (nano(step) <= 0n) return invalid("step", step, "must be greater than zero");
  const first = { ...parseQuantity(min), nano: nano(min) + nano(step) };
  if (first.nano > nano(capacity))
    invalid(
      "step",
      step,
      `one step ${formatQuantity(first)} is larger than capacity value: ${capacity}`,
    );
  if (unsafe.length > 0) return reportUnsafe();
  for (const value of max === undefined ? [defaultValue] : [defaultValue, max])
    if ((inUnits(value, unit) - inUnits(min, unit)) % inUnits(step, unit) !== 0n)
      invalid("step", value, `value is not a multiple of a given step (${step}) from (${min})`);
}

export function validateRequestPolicy(
  policy: resource.CapacityRequestPolicy,
  capacity: string,
  field: string,
  errors: Errors,
): void {
  const { validValues = [], validRange } = policy;
  // The field is null where it is not set.
  const defaultValue = policy.default ?? undefined;
  if (validValues.length > 0 && validRange)
    errors.forbidden(
      field,
      'exactly one policy can be specified, cannot specify "validValues" and "validRange" at the same time',
    );
  else if (validValues.length === 0 && !validRange) return;
  else if (defaultValue === undefined)
    errors.required(
      `${field}.default`,
      `required when ${validRange ? "validRange" : "validValues"} is defined`,
    );
  else if (validRange)
    validateRange(validRange, defaultValue, capacity, `${field}.validRange`, errors);
  else validateValues(validValues, defaultValue, capacity, `${field}.validValues`, errors);
}
