// Converts objects between the versions of a `customResource`. What the other version cannot
// express is kept in an annotation, so that a client of that version does not erase it.

import { deepEqual, isComposite, isObject } from "../../api/equal.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { MAX_ANNOTATIONS_BYTES } from "../../api/validation/meta.ts";
import { Buffer } from "../../platform/buffer.ts";
import { errorMessage } from "../../platform/errors.ts";
import { type CustomResource, type Version, versionsOf } from "../custom-resource.ts";
import { type Collection, keyOf } from "../resources.ts";
import { editable } from "../results.ts";
import { checkNotStandIn } from "./layout.ts";
import { annotationFor, isKeyOf, lossesOf, savedLosses } from "./losses.ts";
import { convertedPart, isPartial, withEmptied } from "./partial-objects.ts";
import { HiddenPartError, type Judge, restored } from "./restore.ts";
import { asJson, type Content, mapped, problemsOf, pruned, withDefaults } from "./schema-fit.ts";

export type Resource = KubeObject & Content;

/** The kept fields do not fit in the annotations. */
export class TooLargeError extends Error {}

/** The versions that every object must fit: those that are served, and the storage version. */
export const versionsInUse = (of: Collection): string[] =>
  (of as CustomResource<KubeObject>).crd.spec.versions
    .filter(({ served, storage }) => served || storage)
    .map(({ name }) => `${of.group}/${name}`);

function withContent(object: Resource, content: Content, { name }: Version): Resource {
  const { spec: _spec, status: _status, apiVersion, ...rest } = object;
  return { ...rest, apiVersion: `${parseApiVersion(apiVersion!).group}/${name}`, ...content };
}

/** Calls `up` or `down`, between neighboring versions. */
function called(object: Resource, from: Version, to: Version): Content {
  const convert = from.next === to.name ? from.up! : to.down!;
  const result = convert(editable(object));
  if (!isObject(result?.spec))
    throw new TypeError("up and down must return { spec }, and cannot be async");
  const { conditions } = (object.status ?? {}) as { conditions?: unknown };
  if (result.status)
    return pruned({ spec: result.spec, status: { conditions, ...result.status } }, to.schema);
  const { spec, status } = pruned({ spec: result.spec, status: object.status }, to.schema);
  if (!isObject(status)) return { spec };
  // Two versions can use one name for different things.
  const fields = Object.entries(status).filter(
    ([name, value]) => problemsOf({ status: { [name]: value } }, to.schema, true).length === 0,
  );
  return { spec, status: Object.fromEntries(fields) };
}

/** A status may lack fields, because only a reconcile can supply them. */
const problemsIn = ({ spec = {}, status }: Content, { schema }: Version, isPart = false) => [
  ...problemsOf({ spec }, schema, isPart),
  ...(status === undefined ? [] : problemsOf({ status }, schema, true)),
];

/** A list or map that is filtered to nothing says the same as none. */
const meaningOf = (content: Content, version: Version): unknown =>
  mapped(content, version.schema, (value, schema) => {
    const isCollection = Array.isArray(value) || schema?.additionalProperties;
    return isCollection && isComposite(value) && Object.keys(value).length === 0
      ? undefined
      : value;
  });

/** Converts an object to a neighboring version. */
function step(object: Resource, from: Version, to: Version, isWrite: boolean): Resource {
  const { annotations: before = {}, ...metadata } = object.metadata;
  const given = pruned(withEmptied(object, from.schema), from.schema);
  const isPart = isPartial(given, from.schema);
  // In a partial object, a default would hide from server-side apply that a field is gone.
  const normalized = (content: Content, { schema }: Version): Content =>
    isPart ? pruned(content, schema) : withDefaults(pruned(content, schema), schema);
  const converter = (source: Version, target: Version) => (content: Content) => {
    const call = (whole: Content): Content =>
      called(withContent(object, asJson(whole) as Content, source), source, target);
    const result = convertedPart(normalized(content, source), source.schema, call, metadata);
    return normalized(result, target);
  };
  const there = converter(from, to);
  const back = converter(to, from);

  let content = there(given);
  const saved = savedLosses(before, to);
  if (saved.length > 0) {
    const views = [given, back(content)].map((view) => meaningOf(view, from));
    const judge: Judge = {
      version: to,
      isWrite,
      showsEdit: (each) => views.some(deepEqual.bind(null, meaningOf(back(each), from))),
      roundTrip: (each) => there(back(each)),
      problemsOf: (each) => problemsIn(normalized(each, to), to, isPart),
    };
    content = normalized(restored(content, saved, judge), to);
  }
  const others = Object.entries(before).filter(([key]) => !isKeyOf(key, to) && !isKeyOf(key, from));
  const kept = annotationFor(lossesOf(given, back(content)), from);
  const annotations = { ...Object.fromEntries(others), ...kept };
  const hasAny = Object.keys(annotations).length > 0;
  return {
    ...withContent(object, content, to),
    metadata: { ...metadata, ...(hasAny && { annotations }) },
  };
}

/** The versions from the object's own to another. */
function routeOf(of: Collection, object: Resource, to: string): Version[] {
  const versions = versionsOf(of);
  const [start, end] = [object.apiVersion!, to].map((apiVersion) => {
    const index = versions.findIndex(({ name }) => name === parseApiVersion(apiVersion).version);
    if (index >= 0) return index;
    throw new Error(
      `this operator does not know ${apiVersion}: deploy an image that has every version of the CRD`,
    );
  }) as [number, number];
  return start < end ? versions.slice(start, end + 1) : versions.slice(end, start + 1).reverse();
}

/** The API server does not validate a conversion's result. */
function checkResult(object: Resource, result: Resource, from: Version, to: Version): void {
  const [problem] = problemsIn(result, to, isPartial(object, from.schema));
  // An object that is older than its own version's rules stays usable.
  if (problem && problemsIn(object, from).length === 0)
    throw new Error(`${to.name} does not allow the result: ${problem}`);
  const texts = Object.entries(result.metadata.annotations ?? {}).flat();
  const size = Buffer.byteLength(texts.join(""));
  if (size > MAX_ANNOTATIONS_BYTES)
    throw new TooLargeError(
      `the fields that ${to.name} lacks need ${size} bytes of annotations, and the limit is ${MAX_ANNOTATIONS_BYTES}`,
    );
}

/**
 * @param isWrite whether an edit that the object has can still be refused
 * @throws Error that names the object, the cause and the remedy
 */
export function convertedTo(
  of: Collection,
  object: Resource,
  apiVersion: string,
  isWrite = false,
): Resource {
  checkNotStandIn(object);
  const route = routeOf(of, object, apiVersion);
  if (route.length === 1) return object;
  const from = route[0]!;
  const to = route.at(-1)!;
  try {
    let result = object;
    for (const [i, next] of route.slice(1).entries())
      result = step(result, route[i]!, next, isWrite);
    // Only server-side apply asks for another version, until its managers have left it.
    if (versionsInUse(of).includes(apiVersion)) checkResult(object, result, from, to);
    return result;
  } catch (cause) {
    const convert = from.next === route[1]!.name ? "up" : "down";
    const retire = to.next ? `, or stop serving and storing ${to.name}` : "";
    const remedy = `; change the object as ${from.name}, or make ${convert} map it to ${to.name}${retire}`;
    const reason = errorMessage(cause) + (cause instanceof HiddenPartError ? "" : remedy);
    throw new Error(`cannot convert ${keyOf(object)} to ${apiVersion}: ${reason}`, { cause });
  }
}
