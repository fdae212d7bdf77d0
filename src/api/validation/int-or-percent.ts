// Validates int-or-percent values, such as "25%".
import type { Errors } from "./errors.ts";

type IntOrPercent = number | string;

const INVALID_PERCENT_MESSAGE =
  "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%', regex used for validation is '[0-9]+%')";

const percentOf = (value: IntOrPercent): number | undefined => {
  const digits = typeof value === "string" ? /^(\d+)%$/.exec(value)?.[1] : undefined;
  return digits === undefined ? undefined : Number(digits);
};

/** The number before the "%", or the count itself; 0 where it is neither. */
export const intOrPercentValue = (value: IntOrPercent = 0): number =>
  typeof value === "number"
    ? value
    : (percentOf(value) ?? (/^[+-]?\d+$/.test(value) ? Number(value) : 0));

/** Validates a non-negative count or percentage (upstream's ValidatePositiveIntOrPercent). */
export function validatePositiveIntOrPercent(
  value: IntOrPercent | undefined,
  field: string,
  errors: Errors,
): void {
  if (typeof value === "number") errors.nonNegative(field, value);
  else if (value !== undefined && percentOf(value) === undefined)
    errors.invalid(field, value, INVALID_PERCENT_MESSAGE);
}

/**
 * Like `validatePositiveIntOrPercent`, but a percentage may not exceed 100 (upstream's
 * IsNotMoreThan100Percent).
 */
export function validateIntOrPercentUpTo100(
  value: IntOrPercent | undefined,
  field: string,
  errors: Errors,
): void {
  validatePositiveIntOrPercent(value, field, errors);
  if (value !== undefined && (percentOf(value) ?? 0) > 100)
    errors.invalid(field, value, "must not be greater than 100%");
}
