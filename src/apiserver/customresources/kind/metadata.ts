// Metadata that was never decoded as ObjectMeta: that of a stored object whose schema has changed
// or which another program wrote, and that of a default. Upstream drops what is wrong in it.
import { DecodeError, decodeJson } from "../../../api/codec/json.ts";
import { isObject } from "../../../api/equal.ts";
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { fieldSchemaOf, itemsOf, type Json } from "../../../api/structural/fields.ts";
import { embedsResources, objectMeta } from "./shape.ts";

type Resource = { [name: string]: Json };

/** The embedded resources in a value, outer ones first. */
function* embeddedIn(value: Json, schema: JSONSchemaProps | undefined): Generator<Resource> {
  if (typeof value !== "object" || !embedsResources(schema)) return;
  if (Array.isArray(value)) for (const item of value) yield* embeddedIn(item, itemsOf(schema));
  if (!isObject(value)) return;
  if (schema["x-kubernetes-embedded-resource"]) yield value;
  for (const name in value) yield* embeddedIn(value[name]!, fieldSchemaOf(schema, name));
}

/** Undefined if a field has the wrong type. */
function decoded(metadata: unknown): ReturnType<typeof decodeJson> | undefined {
  try {
    return decodeJson(objectMeta, metadata);
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

const typeFields = ["apiVersion", "kind"] as const;

const hasTypeStrings = (resource: Resource): boolean =>
  typeFields.every((name) => typeof (resource[name] ?? "") === "string");

const hasObjectMeta = ({ metadata }: Resource): boolean =>
  !isObject(metadata) || decoded(metadata)?.unknownFields.length === 0;

function repairMetadata(resource: Resource): void {
  if (hasObjectMeta(resource)) return;
  const fields = Object.entries(resource.metadata!).filter(([name, v]) => decoded({ [name]: v }));
  resource.metadata = decoded(Object.fromEntries(fields))!.object as Json;
}

/** Whether `repairStored` would leave an object as it is. */
export const isSound = (object: Json, schema: JSONSchemaProps | undefined): boolean =>
  hasObjectMeta(object as Resource) &&
  embeddedIn(object, schema).every((found) => hasTypeStrings(found) && hasObjectMeta(found));

/** Drops what is unknown or malformed in the metadata of a stored object and of those in it. */
export function repairStored(object: Json, schema: JSONSchemaProps | undefined): void {
  repairMetadata(object as Resource);
  for (const resource of embeddedIn(object, schema)) {
    repairMetadata(resource);
    for (const name of typeFields) if (typeof resource[name] !== "string") delete resource[name];
  }
}

/** Drops the unknown metadata that defaults have put into the embedded resources of a request. */
export function repairDefaulted(object: Json, schema: JSONSchemaProps | undefined): void {
  for (const resource of embeddedIn(object, schema)) repairMetadata(resource);
}
