// Validates the keys and values of ConfigMaps and Secrets.
import { deepEqual } from "../equal.ts";
import type { Errors } from "./errors.ts";

export const MAX_DATA_BYTES = 1024 * 1024;

const INVALID_KEY_MESSAGE =
  "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')";

export function validateDataKey(key: string, field: string, errors: Errors): void {
  if (key.length > 253) errors.invalid(field, key, "must be no more than 253 characters");
  if (!/^[-._a-zA-Z0-9]+$/.test(key)) errors.invalid(field, key, INVALID_KEY_MESSAGE);
  if (key === "." || key === "..") errors.invalid(field, key, `must not be '${key}'`);
  else if (key.startsWith("..")) errors.invalid(field, key, "must not start with '..'");
}

/** Base64 holds three bytes in four characters. */
export const decodedSize = (base64: string) => (base64.length / 4) * 3;

/** Once `immutable` is set, neither it nor `fields` may change. */
export function validateImmutableData<T extends { immutable?: boolean }>(
  object: T,
  old: T | undefined,
  fields: readonly (keyof T & string)[],
  errors: Errors,
): void {
  if (!old?.immutable) return;
  if (!object.immutable)
    errors.forbidden("immutable", "field is immutable when `immutable` is set");
  for (const f of fields)
    if (!deepEqual(object[f], old[f]))
      errors.forbidden(f, "field is immutable when `immutable` is set");
}
