// Converts objects between the versions of a `customResource`. What the other version cannot
// express is kept in an annotation, so that a client of that version does not erase it.

import { parseJson } from "../../api/codec/exact.ts";
import { deepEqual, isObject } from "../../api/equal.ts";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { type Convert, type Version, versionsOf } from "../custom-resource.ts";
import type { Webhook } from "../installation.ts";
import { type Collection, keyOf } from "../resources.ts";
import { editable } from "../results.ts";

type Content = { spec?: unknown; status?: unknown };
type Resource = KubeObject & Content;

/** A field that a round trip changes. Without a value, the round trip adds it. */
interface Loss {
  path: string[];
  value?: unknown;
}

const annotationOf = ({ name }: Version): string => `operator.kubun.dev/fields-of-${name}`;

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

function converted(object: Resource, convert: Convert, to: Version): Resource {
  const result = convert(editable(object));
  if (!isObject(result?.spec))
    throw new TypeError("up and down must return { spec }, and cannot be async");
  const { conditions } = (object.status ?? {}) as { conditions?: unknown };
  const status = result.status ? { conditions, ...result.status } : object.status;
  const { status: _, ...rest } = object;
  const apiVersion = `${parseApiVersion(object.apiVersion!).group}/${to.name}`;
  return { ...rest, apiVersion, ...(pruned({ spec: result.spec, status }, to.schema) as Content) };
}

function lossesOf(value: unknown, became: unknown, path: string[] = []): Loss[] {
  if (deepEqual(value, became)) return [];
  if (!isObject(value) || !isObject(became)) return [{ path, value }];
  return Object.keys({ ...value, ...became }).flatMap((name) =>
    lossesOf(value[name], became[name], [...path, name]),
  );
}

/** A copy with the field's earlier value, unless the field's parent is gone. */
function withRestored(parent: unknown, { path: [name, ...path], value }: Loss): unknown {
  if (name === undefined) return value;
  if (!isObject(parent)) return parent;
  const { [name]: member, ...others } = parent;
  const restored = withRestored(Object.hasOwn(parent, name) ? member : undefined, { path, value });
  return restored === undefined ? others : { ...others, [name]: restored };
}

// Users can edit the annotation, and a conversion that fails would block every list.
function succeeds(check: () => boolean): boolean {
  try {
    return check();
  } catch {
    return false;
  }
}

function savedLosses(text = "[]"): Loss[] {
  const isLoss = ({ path }: Loss): boolean =>
    Array.isArray(path) && (path[0] === "spec" || path[0] === "status");
  const parsed = (): Loss[] => parseJson(text) as Loss[];
  return succeeds(() => parsed().every(isLoss)) ? parsed() : [];
}

function step(
  object: Resource,
  from: Version,
  to: Version,
  there: Convert,
  back: Convert,
): Resource {
  const { [annotationOf(to)]: saved, ...annotations } = object.metadata.annotations ?? {};
  let result = converted(object, there, to);
  const returned = converted(result, back, from);
  for (const loss of savedLosses(saved)) {
    // An edit in the other version wins, so only what that version cannot see is restored.
    const restored = withRestored(result, loss) as Resource;
    if (succeeds(() => deepEqual(converted(restored, back, from), returned))) result = restored;
  }
  const losses = [
    ...lossesOf(object.spec, returned.spec, ["spec"]),
    ...lossesOf(object.status, returned.status, ["status"]),
  ];
  delete annotations[annotationOf(from)];
  if (losses.length > 0) annotations[annotationOf(from)] = stringifyJson(losses);
  const { annotations: _, ...metadata } = object.metadata;
  const hasAnnotations = Object.keys(annotations).length > 0;
  return { ...result, metadata: hasAnnotations ? { ...metadata, annotations } : metadata };
}

/** @param versions newest first */
function convertObject(versions: readonly Version[], object: Resource, to: string): Resource {
  const [start, end] = [object.apiVersion!, to].map((apiVersion) => {
    const index = versions.findIndex(({ name }) => name === parseApiVersion(apiVersion).version);
    if (index < 0) throw new Error(`this operator does not know ${apiVersion}`);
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

interface ConversionReview {
  request: { uid: string; desiredAPIVersion: string; objects: Resource[] };
}

export const conversionWebhook =
  (of: Collection): Webhook =>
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
        convertedObjects.push(convertObject(versionsOf(of), object, desiredAPIVersion));
      } catch (error) {
        const message = `cannot convert ${keyOf(object)} to ${desiredAPIVersion}: ${error}`;
        return answer({ result: { status: "Failure", message } });
      }
    }
    return answer({ result: { status: "Success" }, convertedObjects });
  };
