// Converts the object in a gRPC request to the body of a REST request.
import { parseJson } from "../../api/codec/exact.ts";
import { builtinSchema, decodeMessage } from "../../api/codec/protobuf-decode.ts";
import type { KubeObject } from "../../api/object.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import type { KubeObject as GivenObject } from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import type { KindName } from "./codecs.ts";
import { invalidArgument } from "./errors.ts";
import type { ObjectLocation } from "./paths.ts";

interface Manifest {
  text: string;
  object: KubeObject;
}

export interface ObjectRequest extends KindName, Partial<Omit<ObjectLocation, keyof KindName>> {
  object?: GivenObject | undefined;
}

/** The JSON to send, and where to. The object supplies what the request leaves empty. */
export function bodyOf(request: ObjectRequest): { body: string; location: ObjectLocation } {
  const {
    object: given,
    apiVersion,
    kind,
    resource,
    namespace = "",
    name = "",
    subresource,
  } = request;
  if (!given) throw invalidArgument("the object is missing");
  if (resource) {
    const { content } = given;
    const body = content.case === "json" && !given.kind ? content.value : manifestOf(given).text;
    return { body, location: { apiVersion, kind, resource, namespace, name, subresource } };
  }
  // A subresource can have another kind than its parent.
  const { text, object } = manifestOf(
    given.kind || subresource || !kind ? given : { ...given, apiVersion, kind },
  );
  const location = {
    apiVersion: apiVersion || stringField("apiVersion", object.apiVersion),
    kind: kind || stringField("kind", object.kind),
    namespace: namespace || stringField("metadata.namespace", object.metadata?.namespace),
    name: name || stringField("metadata.name", object.metadata?.name),
    subresource,
  };
  return { body: text, location };
}

function stringField(path: string, value: unknown): string {
  const text = value ?? "";
  if (typeof text !== "string") throw invalidArgument(`the object's ${path} must be a string`);
  return text;
}

function manifestOf(given: GivenObject): Manifest {
  const { apiVersion, kind, content } = given;
  if (content.case === undefined) throw invalidArgument("the object has neither json nor protobuf");
  if (content.case === "json") return withTypeMeta(given, content.value);
  const object = { apiVersion, kind, ...decodeFields(given, content.value) } as KubeObject;
  return { text: stringifyJson(object), object };
}

function decodeFields(type: KindName, bytes: Uint8Array): object {
  try {
    const schema = builtinSchema(type);
    if (schema) return decodeMessage(schema, bytes);
  } catch (error) {
    throw invalidArgument(`failed to decode the object's protobuf: ${(error as Error).message}`);
  }
  throw invalidArgument(`${type.apiVersion} ${type.kind} has no protobuf message: send JSON`);
}

/** Adds a missing apiVersion and kind without re-encoding, which would round large integers. */
function withTypeMeta(given: KindName, text: string): Manifest {
  const object = parseObject(text);
  const missing: Partial<KindName> = {};
  for (const name of ["apiVersion", "kind"] as const) {
    if (!given[name]) continue;
    if (object[name] === undefined) missing[name] = given[name];
    else if (given[name] !== object[name])
      throw invalidArgument(
        `the object's ${name} is ${JSON.stringify(given[name])}, and ${JSON.stringify(object[name])} in its JSON`,
      );
  }
  const head = JSON.stringify(missing).slice(1, -1);
  const rest = text.trimStart().slice(1);
  const comma = head && !rest.trimStart().startsWith("}") ? "," : "";
  return { text: `{${head}${comma}${rest}`, object: { ...object, ...missing } };
}

export function parseObject(text: string): KubeObject {
  let value: unknown;
  try {
    value = parseJson(text);
  } catch (error) {
    throw invalidArgument(`failed to parse the object's JSON: ${(error as Error).message}`);
  }
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw invalidArgument("the object's JSON is not an object");
  return value as KubeObject;
}
