// What a client is told about objects that cannot be read from the store. With KEP-3926, a list
// names them all, so that an administrator knows what to delete.
import type { FeatureGates } from "../../api/features/gates.ts";
import { internalError, StatusError } from "../../api/status.ts";
import type { KeyValue } from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";
import {
  decryptionErrorOf,
  MAX_REPORTED_VALUES,
  UnreadableError,
  whyUnreadable,
} from "../storage/codec.ts";
import type { Resource } from "./registry.ts";

const keyOf = ({ key }: KeyValue): string => Buffer.from(key).toString();

function corruptionOf(kv: KeyValue): string {
  const problem = decryptionErrorOf(kv);
  const why = problem
    ? `data from the storage is not transformable revision=0: ${problem}`
    : `object not decodable revision=${kv.modRevision}: ${whyUnreadable(kv)}`;
  return `StorageError: corrupt object, Code: 7, Key: ${keyOf(kv)}, ResourceVersion: 0, AdditionalErrorMsg: ${why}`;
}

/** Returns any other error unchanged. */
export function interpretGetError(error: unknown, gates: FeatureGates): unknown {
  if (!(error instanceof UnreadableError)) return error;
  const kv = error.values[0]!;
  if (gates.enabled("AllowUnsafeMalformedObjectDeletion")) return internalError(corruptionOf(kv));
  return internalError(decryptionErrorOf(kv) ?? whyUnreadable(kv));
}

/** Returns any other error unchanged. */
export function interpretListError(
  error: unknown,
  { info }: Resource,
  gates: FeatureGates,
): unknown {
  if (!(error instanceof UnreadableError) || !gates.enabled("AllowUnsafeMalformedObjectDeletion"))
    return error;
  const causes = error.values.map((kv) => ({
    reason: "UnexpectedServerResponse",
    message: corruptionOf(kv),
    field: keyOf(kv),
  }));
  const truncation =
    causes.length === MAX_REPORTED_VALUES
      ? [{ reason: "FieldValueTooMany", message: "too many errors, the list is truncated" }]
      : [];
  const { group, plural } = info;
  const name = group ? `${plural}.${group}` : plural;
  const more = causes.length > 1 ? ` (and ${causes.length - 1} more)` : "";
  return new StatusError({
    ...error.status,
    reason: "StorageReadError",
    message: `failed to read one or more ${name} from the storage: ${causes[0]!.message}${more}`,
    details: {
      name: "list",
      ...(group && { group }),
      kind: plural,
      causes: [...causes, ...truncation],
    },
  });
}
