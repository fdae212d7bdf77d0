// Switching between kubectl's client-side and server-side apply
// (apimachinery's lastAppliedManager and lastAppliedUpdater).

import { Buffer } from "../../platform/buffer.ts";
import { goJson } from "../codec/go-json.ts";
import { parseJsonStrict } from "../codec/strict.ts";
import { withTypedNumbers } from "../codec/typed-numbers.ts";
import type { MergeType } from "../merge-type.ts";
import { MAX_ANNOTATIONS_BYTES } from "../validation/meta.ts";
import { compare } from "./compare.ts";
import { fieldSetOf } from "./fieldset.ts";
import { difference, emptySet, type FieldSet, union } from "./sets.ts";
import { TypedError, validateTyped } from "./validate.ts";

type Json = Record<string, unknown>;

export const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

const annotationsOf = (metadata: unknown): Json =>
  (metadata as { annotations?: Json } | undefined)?.annotations ?? {};

/**
 * The fields that kubectl applied client-side and that have not changed since. kubectl can take
 * ownership of them without force.
 */
export function lastAppliedPaths(type: MergeType, live: Json, apiVersion: string): FieldSet {
  const text = annotationsOf(live.metadata)[LAST_APPLIED];
  if (typeof text !== "string") return emptySet;
  try {
    const applied = withTypedNumbers(parseJsonStrict(text).value) as Json | null;
    if (applied?.apiVersion !== apiVersion) return emptySet;
    // Throws if a list of the object has a key twice. Upstream then allows no takeover either.
    validateTyped(type, live);
    validateTyped(type, applied);
    const paths = fieldSetOf(type, applied);
    const { added, modified, removed } = compare(type, applied, live);
    return difference(paths, union(added, union(modified, removed)));
  } catch (error) {
    // Any client may write anything into the annotation.
    if (error instanceof SyntaxError || error instanceof TypedError) return emptySet;
    throw error;
  }
}

/** Go writes the members of untyped objects in alphabetical order. */
function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted);
  if (
    typeof value !== "object" ||
    value === null ||
    Object.getPrototypeOf(value) !== Object.prototype
  )
    return value;
  return Object.fromEntries(
    Object.entries(value)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, member]) => [key, sorted(member)]),
  );
}

/**
 * Updates the annotation, if the object has one, so that a later client-side apply computes the
 * right patch.
 * @param metadata of the object after the apply; changed in place
 */
export function syncLastApplied(config: Json, metadata: Json): void {
  const { [LAST_APPLIED]: before, ...others } = annotationsOf(metadata);
  if (!before) return;
  const { [LAST_APPLIED]: _, ...annotations } = annotationsOf(config.metadata);
  const applied = {
    ...(config.metadata as Json),
    annotations: (config.metadata as Json | undefined)?.annotations ? annotations : undefined,
  };
  const text = `${goJson(sorted({ ...config, metadata: applied }))}\n`;
  const updated = { ...others, [LAST_APPLIED]: text };
  const bytes = Object.entries(updated).reduce(
    (sum, [key, value]) => sum + Buffer.byteLength(`${key}${value}`),
    0,
  );
  // Objects that outgrow the annotation are the usual reason to switch to server-side apply.
  metadata.annotations = bytes > MAX_ANNOTATIONS_BYTES ? others : updated;
}
