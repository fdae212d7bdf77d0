// How a large task ends, on the worker thread or without one.

import { fieldCount, jsonSize, MAX_OBJECT_BYTES, MAX_OBJECT_FIELDS } from "../../api/limits.ts";
import { badRequest, entityTooLarge, type Status, StatusError } from "../../api/status.ts";
import { errorMessage } from "../../platform/errors.ts";

/** What the worker posts for each task. */
export type TaskOutcome =
  { readonly value: unknown } | { readonly status: Status } | { readonly error: string };

/** Rejects a result that is too large, because the main thread has to deserialize it. */
export function checkResultSize<T>(value: T): T {
  const tooLarge = (limit: string) =>
    entityTooLarge(`with its defaults and managed fields, an object may not exceed ${limit}`);
  if (jsonSize(value, MAX_OBJECT_BYTES) > MAX_OBJECT_BYTES)
    throw tooLarge(`${MAX_OBJECT_BYTES} bytes as JSON`);
  if (fieldCount(value) > MAX_OBJECT_FIELDS) throw tooLarge(`${MAX_OBJECT_FIELDS} fields`);
  return value;
}

export function errorOutcome(error: unknown): TaskOutcome {
  if (error instanceof StatusError) return { status: error.status };
  if (error instanceof RangeError && /call stack/.test(error.message))
    return {
      status: badRequest("exceeded max depth: the object is nested too deeply for this operation")
        .status,
    };
  return { error: errorMessage(error) };
}
