// Converts objects between the versions of a `customResource`. What the other version cannot
// express is kept in annotations, so that a client of that version does not erase it.

import { parseJson } from "../../api/codec/exact.ts";
import { deepEqual, isObject } from "../../api/equal.ts";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { fnv32a } from "../../api/rules/hash.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { type Convert, type Version, versionsOf } from "../custom-resource.ts";
import type { Webhook } from "../installation.ts";
import { type Collection, keyOf } from "../resources.ts";
import { editable } from "../results.ts";
import { commonPart, completed } from "./partial-objects.ts";

const MAX_DEPTH = 100;

type Content = { spec?: unknown; status?: unknown };
type Resource = KubeObject & Content;

/** A field that a round trip changes. Without a value, the round trip adds it. */
export interface Loss {
  path: string[];
  value?: unknown;
  /** How many of the field's nearest parents the round trip drops too. */
  parents?: number;
}

/** Each field has its own annotation, so that server-side apply can remove one and keep another. */
const prefixOf = ({ name }: Version): string => `operator.kubun.dev/${name}.`;

/** Drops the fields that the schema lacks, as the API server does with a conversion's result. */
function pruned(value: unknown, schema: JSONSchemaProps | undefined): unknown {
  if (!schema || schema["x-kubernetes-preserve-unknown-fields"]) return value;
  if (Array.isArray(value))
    return value.map((item) => pruned(item, schema.items as JSONSchemaProps));
  if (!isObject(value)) return value;
  const { properties = {}, additionalProperties } = schema;
  return Object.fromEntries(
    Object.entries(value).flatMap(([name, member]) => {
      const inner = Object.hasOwn(properties, name) ? properties[name] : additionalProperties;
      return inner && member !== undefined
        ? [[name, pruned(member, inner as JSONSchemaProps)]]
        : [];
    }),
  );
}

function called(convert: Convert, object: Resource, to: Version): Content {
  const result = convert(editable(object));
  if (!isObject(result?.spec))
    throw new TypeError("up and down must return { spec }, and cannot be async");
  const { conditions } = (object.status ?? {}) as { conditions?: unknown };
  const status = result.status ? { conditions, ...result.status } : object.status;
  return pruned({ spec: result.spec, status }, to.schema) as Content;
}

function convertedContent(object: Resource, convert: Convert, from: Version, to: Version): Content {
  const first = completed(object, from.schema, 0) as Resource;
  if (deepEqual(first, object)) return called(convert, object, to);
  const second = completed(object, from.schema, 1) as Resource;
  try {
    return commonPart(called(convert, first, to), called(convert, second, to)) ?? {};
  } catch {
    // The function has refused a placeholder. The fields that both versions have remain.
    return pruned({ spec: object.spec, status: object.status }, to.schema) as Content;
  }
}

function converted(object: Resource, convert: Convert, from: Version, to: Version): Resource {
  const { spec: _spec, status: _status, ...rest } = object;
  const apiVersion = `${parseApiVersion(object.apiVersion!).group}/${to.name}`;
  return { ...rest, apiVersion, ...convertedContent(object, convert, from, to) };
}

/** Only leaves, so that a field has the same annotation whichever others the object has. */
function lossesOf(value: unknown, became: unknown, path: string[], parents = 0): Loss[] {
  if (deepEqual(value, became)) return [];
  const names = isObject(value) ? Object.keys({ ...value, ...(isObject(became) && became) }) : [];
  if (names.length === 0) return [{ path, value, ...(parents > 0 && { parents }) }];
  return names.flatMap((name) =>
    lossesOf(
      Object(value)[name],
      isObject(became) ? became[name] : undefined,
      [...path, name],
      isObject(became) ? 0 : parents + 1,
    ),
  );
}

/** A copy with the field's earlier value, unless its parent was removed in the other version. */
export function withRestored(parent: unknown, loss: Loss): unknown {
  const [name, ...path] = loss.path;
  if (name === undefined) return loss.value;
  const fields = parent ?? (path.length < (loss.parents ?? 0) ? {} : undefined);
  if (!isObject(fields)) return parent;
  const { [name]: member, ...others } = fields;
  const restored = withRestored(Object.hasOwn(fields, name) ? member : undefined, {
    ...loss,
    path,
  });
  return restored === undefined ? others : { ...others, [name]: restored };
}

// Users can edit the annotation, and a conversion that fails would block every list.
export function succeeds(check: () => boolean): boolean {
  try {
    return check();
  } catch {
    return false;
  }
}

function lossIn(text: string): Loss[] {
  const isLoss = (): boolean => {
    const { path } = parseJson(text) as Loss;
    return (
      Array.isArray(path) &&
      path.length <= MAX_DEPTH &&
      (path[0] === "spec" || path[0] === "status")
    );
  };
  return succeeds(isLoss) ? [parseJson(text) as Loss] : [];
}

/** The fields of this version that the object keeps in annotations. */
export const savedLosses = ({ metadata }: KubeObject, version: Version): Loss[] =>
  Object.entries(metadata.annotations ?? {}).flatMap(([key, text]) =>
    key.startsWith(prefixOf(version)) ? lossIn(text) : [],
  );

function step(
  object: Resource,
  from: Version,
  to: Version,
  there: Convert,
  back: Convert,
): Resource {
  const entries = Object.entries(object.metadata.annotations ?? {});
  let result = converted(object, there, from, to);
  const returned = converted(result, back, to, from);
  // An edit in the other version wins, so only what that version cannot see is restored.
  const restore = (losses: readonly Loss[]): boolean => {
    const restored = losses.reduce<unknown>(withRestored, result) as Resource;
    const isUnseen = succeeds(() => deepEqual(converted(restored, back, to, from), returned));
    if (isUnseen) result = restored;
    return isUnseen;
  };
  const losses = savedLosses(object, to);
  if (losses.length > 0 && !restore(losses)) for (const loss of losses) restore([loss]);
  const annotations = Object.fromEntries(
    entries.filter(([key]) => !key.startsWith(prefixOf(to)) && !key.startsWith(prefixOf(from))),
  );
  for (const part of ["spec", "status"] as const)
    for (const loss of lossesOf(object[part], returned[part], [part]))
      annotations[prefixOf(from) + fnv32a(JSON.stringify(loss.path)).toString(16)] =
        stringifyJson(loss);
  const { annotations: _, ...metadata } = object.metadata;
  const hasAnnotations = Object.keys(annotations).length > 0;
  return { ...result, metadata: hasAnnotations ? { ...metadata, annotations } : metadata };
}

class UnknownVersion extends Error {}

/** @param versions newest first */
function convertObject(versions: readonly Version[], object: Resource, to: string): Resource {
  const [start, end] = [object.apiVersion!, to].map((apiVersion) => {
    const index = versions.findIndex(({ name }) => name === parseApiVersion(apiVersion).version);
    if (index < 0) throw new UnknownVersion(`this operator does not know ${apiVersion}`);
    return index;
  }) as [number, number];
  let result = object;
  for (let i = start; i < end; i++) {
    const older = versions[i + 1]!;
    result = step(result, versions[i]!, older, older.down!, older.up!);
  }
  for (let i = start; i > end; i--) {
    const older = versions[i]!;
    result = step(result, older, versions[i - 1]!, older.up!, older.down!);
  }
  return result;
}

/** @throws Error that names the object, the cause and the remedy */
export function convertedTo(of: Collection, object: KubeObject, apiVersion: string): KubeObject {
  try {
    return convertObject(versionsOf(of), object, apiVersion);
  } catch (cause) {
    const reason =
      cause instanceof UnknownVersion
        ? `${cause.message}: deploy an image that has every version of the CRD`
        : `${cause}; deploy an image whose up and down accept this object`;
    throw new Error(`cannot convert ${keyOf(object)} to ${apiVersion}: ${reason}`, { cause });
  }
}

interface ConversionReview {
  request: { uid: string; desiredAPIVersion: string; objects: Resource[] };
}

export const conversionWebhook =
  (of: Collection, onFailure: (object: KubeObject, error: Error) => void): Webhook =>
  async (review) => {
    const { uid, desiredAPIVersion, objects } = (review as ConversionReview).request;
    const answer = (response: object): object => ({
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "ConversionReview",
      response: { uid, ...response },
    });
    const convertedObjects: Resource[] = [];
    for (const object of objects) {
      try {
        convertedObjects.push(convertedTo(of, object, desiredAPIVersion));
      } catch (error) {
        onFailure(object, error as Error);
        const { message } = error as Error;
        return answer({ result: { status: "Failure", message } });
      }
    }
    return answer({ result: { status: "Success" }, convertedObjects });
  };
