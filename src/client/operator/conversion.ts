// Converts objects between the versions of a `customResource`. What the other version cannot
// express is kept in an annotation, so that a client of that version does not erase it.

import { deepEqual, isObject } from "../../api/equal.ts";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { fieldSchemaOf, itemsOf } from "../../api/structural/fields.ts";
import { MAX_ANNOTATIONS_BYTES } from "../../api/validation/meta.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { type Convert, type Version, versionsOf } from "../custom-resource.ts";
import { type Collection, keyOf } from "../resources.ts";
import { editable } from "../results.ts";
import {
  annotationsFor,
  isKeyOf,
  type Loss,
  lossesOf,
  savedLosses,
  sizeOf,
  withoutDroppedDefaults,
} from "./losses.ts";
import { commonPart, completed, withEmptied } from "./partial-objects.ts";
import { HiddenPartError, type Judge, restored } from "./restore.ts";
import { asJson, type Content, problemsOf, pruned, withDefaults } from "./schema-fit.ts";

export type Resource = KubeObject & Content;

export class ConversionError extends Error {
  /** The result, if only its annotations are too large. They are left out. */
  readonly readable: Resource | undefined;

  constructor(message: string, cause: unknown, readable?: Resource) {
    super(message, { cause });
    this.readable = readable;
  }
}

/** One of `up` and `down`. */
interface Leg {
  readonly from: Version;
  readonly to: Version;
  readonly convert: Convert;
}

function withContent(object: Resource, content: Content, { name }: Version): Resource {
  const { spec: _spec, status: _status, apiVersion, ...rest } = object;
  return { ...rest, apiVersion: `${parseApiVersion(apiVersion!).group}/${name}`, ...content };
}

/** A leg, for the contents that one object has or could have. */
class Direction {
  readonly #leg: Leg;
  /** The object without its content. */
  readonly #envelope: Resource;
  readonly #isPartial: boolean;

  constructor(leg: Leg, object: Resource, isPartial: boolean) {
    this.#leg = leg;
    this.#envelope = withContent(object, {}, leg.from);
    this.#isPartial = isPartial;
  }

  /** In a partial object, a default would hide from server-side apply that a field is gone. */
  normalized(content: Content): Content {
    const known = pruned(content, this.#leg.to.schema);
    return this.#isPartial ? known : withDefaults(known, this.#leg.to.schema);
  }

  /** A status may lack fields, because only a reconcile can supply them. */
  problemsOf({ spec, status }: Content): string[] {
    const { schema } = this.#leg.to;
    return [
      ...problemsOf({ spec: spec ?? {} }, schema, this.#isPartial),
      ...(status === undefined ? [] : problemsOf({ status }, schema, true)),
    ];
  }

  /** Equal for results that say the same. */
  meaningOf(content: Content): unknown {
    return withoutEmpties(content, this.#leg.to.schema);
  }

  #converted(content: Content): Content {
    const first = completed(content, this.#leg.from.schema, 0) as Content;
    if (deepEqual(first, content)) return this.#call(content);
    const second = completed(content, this.#leg.from.schema, 1) as Content;
    try {
      return commonPart(this.#call(first), this.#call(second)) ?? {};
    } catch {
      // The function has refused a placeholder. The fields that both versions have remain.
      return pruned(content, this.#leg.to.schema);
    }
  }

  apply(content: Content): Content {
    return this.normalized(this.#converted(content));
  }

  #call(content: Content): Content {
    const result = this.#leg.convert(
      withContent(editable(this.#envelope), asJson(content) as Content, this.#leg.from),
    );
    if (!isObject(result?.spec))
      throw new TypeError("up and down must return { spec }, and cannot be async");
    const { schema } = this.#leg.to;
    const { conditions } = (content.status ?? {}) as { conditions?: unknown };
    if (result.status)
      return pruned({ spec: result.spec, status: { conditions, ...result.status } }, schema);
    const { spec, status } = pruned({ spec: result.spec, status: content.status }, schema);
    if (!isObject(status)) return { spec };
    // Two versions can use one name for different things.
    const fields = Object.entries(status).filter(
      ([name, value]) => problemsOf({ status: { [name]: value } }, schema, true).length === 0,
    );
    return { spec, status: Object.fromEntries(fields) };
  }
}

/** A list or map that is filtered to nothing says the same as none. */
function withoutEmpties(value: unknown, schema: JSONSchemaProps | undefined): unknown {
  if (Array.isArray(value))
    return value.length > 0
      ? value.map((item) => withoutEmpties(item, itemsOf(schema)))
      : undefined;
  if (!isObject(value)) return value;
  const members = Object.entries(value);
  if (members.length === 0 && schema?.additionalProperties) return undefined;
  return Object.fromEntries(
    members.map(([name, member]) => [name, withoutEmpties(member, fieldSchemaOf(schema, name))]),
  );
}

function judgeOf(content: Content, result: Content, there: Direction, back: Direction): Judge {
  const views = [content, back.apply(result)].map((view) => back.meaningOf(view));
  const known = new Set(there.problemsOf(result));
  return {
    roundTrip: (candidate) => there.apply(back.apply(there.normalized(candidate))),
    showsEdit(candidate) {
      try {
        const view = back.meaningOf(back.apply(there.normalized(candidate)));
        return views.some((each) => deepEqual(each, view));
      } catch {
        // The function has refused this mixture, and another may do.
        return false;
      }
    },
    problemOf: (candidate) =>
      there.problemsOf(there.normalized(candidate)).find((problem) => !known.has(problem)),
  };
}

/** The result of one conversion, and what the next one back must restore. */
function step(
  object: Resource,
  saved: readonly Loss[],
  [leg, reverse]: readonly [Leg, Leg],
): { content: Content; losses: Loss[] } {
  const given = pruned(withEmptied(object, leg.from.schema) as Content, leg.from.schema);
  const isPartial = !deepEqual(completed(given, leg.from.schema, 0), given);
  const there = new Direction(leg, object, isPartial);
  const back = new Direction(reverse, object, isPartial);
  let content = there.apply(given);
  if (saved.length > 0)
    content = there.normalized(restored(content, saved, judgeOf(given, content, there, back)));
  const [problem] = there.problemsOf(content);
  // An object that is older than its own version's rules stays usable.
  if (problem && problemsOf(given, leg.from.schema).length === 0)
    throw new Error(`${leg.to.name} does not allow the result: ${problem}`);
  return { content, losses: lossesOf(given, back.apply(content)) };
}

/** The conversions that lead from the object's version to another, each with its reverse. */
function routeOf(of: Collection, object: Resource, to: string): [Leg, Leg][] {
  const versions = versionsOf(of);
  const [start, end] = [object.apiVersion!, to].map((apiVersion) => {
    const index = versions.findIndex(({ name }) => name === parseApiVersion(apiVersion).version);
    if (index >= 0) return index;
    throw new Error(
      `this operator does not know ${apiVersion}: deploy an image that has every version of the CRD`,
    );
  }) as [number, number];
  const pairs = versions.slice(1).map((older, i) => ({
    up: { from: older, to: versions[i]!, convert: older.up! },
    down: { from: versions[i]!, to: older, convert: older.down! },
  }));
  return start < end
    ? pairs.slice(start, end).map(({ up, down }) => [down, up])
    : pairs
        .slice(end, start)
        .reverse()
        .map(({ up, down }) => [up, down]);
}

/**
 * Whether server-side apply has reduced the metadata to the fields that have a manager. It does so
 * while it looks for the dropped fields of a manager that has a label or an annotation.
 */
export const isPruned = ({ metadata }: KubeObject): boolean =>
  !metadata.uid && !metadata.managedFields;

/** Whether server-side apply may remove a field of this version. */
const isAppliedAs = (object: KubeObject, { name }: Version): boolean =>
  isPruned(object) ||
  (object.metadata.managedFields ?? []).some(
    ({ operation, apiVersion = "" }) =>
      operation === "Apply" && parseApiVersion(apiVersion).version === name,
  );

function withAnnotations(object: Resource, annotations: Record<string, string>): Resource {
  const { annotations: _, ...metadata } = object.metadata;
  const hasAny = Object.keys(annotations).length > 0;
  return { ...object, metadata: hasAny ? { ...metadata, annotations } : metadata };
}

function largestOf(losses: readonly Loss[]): string {
  const sizes = losses.map(({ value }) => stringifyJson(value ?? null).length);
  return losses[sizes.indexOf(sizes.reduce((a, b) => Math.max(a, b)))]!.path.join(".");
}

/**
 * @throws ConversionError that names the object, the cause and the remedy, and Error for a version
 *   that the operator does not know
 */
export function convertedTo(of: Collection, object: Resource, apiVersion: string): Resource {
  const failure = `cannot convert ${keyOf(object)} to ${apiVersion}`;
  const { version } = parseApiVersion(object.apiVersion!);
  let result = object;
  let annotations = object.metadata.annotations ?? {};
  const allLosses: Loss[][] = [];
  for (const legs of routeOf(of, object, apiVersion)) {
    const [{ from, to }] = legs;
    try {
      const { content, losses } = step(result, savedLosses(annotations, to), legs);
      const others = Object.fromEntries(
        Object.entries(annotations).filter(([key]) => !isKeyOf(key, to) && !isKeyOf(key, from)),
      );
      const room = isAppliedAs(object, from) ? MAX_ANNOTATIONS_BYTES - sizeOf(others) : undefined;
      const { spec } = result;
      const lacksDefaults = !deepEqual(withDefaults({ spec }, from.schema).spec, spec);
      result = withContent(result, withoutDroppedDefaults(content, annotations, to) as Content, to);
      annotations = { ...others, ...annotationsFor(losses, from, room, lacksDefaults) };
      allLosses.push(losses);
    } catch (cause) {
      const isOfEdit = cause instanceof HiddenPartError;
      const reason = isOfEdit ? cause.message : cause;
      const remedy = isOfEdit
        ? `make the change as ${to.name}`
        : "change the object, or deploy an image whose up and down accept this object";
      throw new ConversionError(`${failure}: ${reason}; ${remedy}`, cause);
    }
  }
  const size = sizeOf(annotations);
  if (size <= MAX_ANNOTATIONS_BYTES || allLosses.flat().length === 0)
    return withAnnotations(result, annotations);
  throw new ConversionError(
    `${failure}: with the fields that this version lacks, its annotations would have ${size} bytes, and the limit is ${MAX_ANNOTATIONS_BYTES}; patch it as ${version} to shrink ${largestOf(allLosses.flat())}`,
    undefined,
    withAnnotations(result, object.metadata.annotations ?? {}),
  );
}
