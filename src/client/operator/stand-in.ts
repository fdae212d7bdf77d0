// What readers get in place of an object that cannot be converted.
//
// protection.ts refuses to write one, but a deletion must go on, and no webhook is asked when the
// API server deletes the objects of a CRD. So a stand-in holds its original, and storing it loses
// nothing. Only a field has room for that: annotations are limited to 256 KiB.
import { parseJson } from "../../api/codec/exact.ts";
import { parseApiVersion } from "../../api/object.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { ORIGINAL_FIELD, versionsOf } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { type ConversionError, isPruned, type Resource } from "./conversion.ts";
import { STAND_IN_LABEL, type StandIn, standInOf, standInProblemOf } from "./layout.ts";
import { smallestValueOf } from "./sample-values.ts";
import type { Content } from "./schema-fit.ts";

/** The metadata is the stand-in's own, because a deletion changes it. */
interface Original extends Content {
  apiVersion: string | undefined;
  /** Left out for an object that is being deleted. */
  resourceVersion: string | undefined;
}

export function standInFor(
  of: Collection,
  object: Resource,
  apiVersion: string,
  { readable }: ConversionError,
): Resource {
  const { version } = parseApiVersion(apiVersion);
  const { schema } = versionsOf(of).find(({ name }) => name === version)!;
  const { kind, metadata, spec, status } = object;
  const resourceVersion = metadata.deletionTimestamp ? undefined : metadata.resourceVersion;
  const original: Original = { apiVersion: object.apiVersion, resourceVersion, spec, status };
  const label: StandIn = readable ? "ReadOnly" : "Failed";
  const labels = { ...metadata.labels, [STAND_IN_LABEL]: label };
  const content = {
    ...(readable ?? (smallestValueOf(schema) as object)),
    [ORIGINAL_FIELD]: stringifyJson(original),
  };
  return { ...content, apiVersion, kind, metadata: { ...metadata, labels } };
}

/**
 * The object that a stand-in stands for. Any other is returned as it is.
 * @throws Error for a stand-in that a write has made for its own use, unless it is being deleted
 */
export function originalOf(object: Resource): Resource {
  if (!standInOf(object)) return object;
  const text: unknown = Reflect.get(object, ORIGINAL_FIELD);
  if (typeof text !== "string") throw new Error(standInProblemOf(object));
  const { resourceVersion, ...content } = parseJson(text) as Original;
  const { kind, metadata } = object;
  // Server-side apply removes fields in each manager's version, which would have no effect here.
  // Storing a stand-in gives it another resourceVersion.
  const isUnstored = isPruned(object) || resourceVersion === metadata.resourceVersion;
  if (resourceVersion !== undefined && isUnstored && !metadata.deletionTimestamp)
    throw new Error(standInProblemOf(object));
  const { [STAND_IN_LABEL]: _, ...labels } = metadata.labels!;
  return { ...content, kind, metadata: { ...metadata, labels } };
}
