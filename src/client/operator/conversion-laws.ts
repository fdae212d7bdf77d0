// Checks an author's `up` and `down` against the laws of conversion, without a cluster.
import { copy, deepEqual, isComposite } from "../../api/equal.ts";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { fieldSchemaOf, itemsOf } from "../../api/structural/fields.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { type Version, versionsOf } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { type ConversionError, convertedTo, type Resource } from "./conversion.ts";
import { forgottenFieldsOf } from "./forgotten-fields.ts";
import { lossesOf } from "./losses.ts";
import { HiddenPartError } from "./restore.ts";
import { type Random, sampleOf } from "./sample-values.ts";
import { type Content, problemsOf, pruned, withDefaults } from "./schema-fit.ts";

const OBJECTS_PER_VERSION = 60;
const EDITS_PER_OBJECT = 3;
/** How many objects are generated for each that is needed. A CEL rule may refuse most. */
const ATTEMPTS = 20;
/** Bounds the checks that make a failing object smaller. */
const MAX_SHRINKS = 2000;

type Composite = Record<string, unknown>;

/** A field or an item. */
interface Place {
  parent: Composite;
  key: string;
  schema: JSONSchemaProps;
}

/** The same sequence in each run, so that a failure repeats. */
function fixedRandom(): Random {
  let state = 1;
  return (limit) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * limit);
  };
}

function placesIn(parent: unknown, outer: JSONSchemaProps): Place[] {
  if (!isComposite(parent)) return [];
  return Object.keys(parent).flatMap((key) => {
    const schema = (Array.isArray(parent) ? itemsOf(outer) : fieldSchemaOf(outer, key)) ?? {};
    return [{ parent, key, schema }, ...placesIn(parent[key], schema)];
  });
}

/** A copy in which the place with this index has a new value, or none. */
function changed(
  content: Content,
  { schema }: Version,
  index: number,
  valueFor: (schema: JSONSchemaProps) => unknown,
): Content {
  const result = copy(content);
  const { parent, key, schema: inner } = placesIn(result, schema)[index]!;
  const value = valueFor(inner);
  if (value === undefined && Array.isArray(parent)) parent.splice(Number(key), 1);
  else parent[key] = value;
  return withDefaults(pruned(result, schema), schema);
}

const isValid = (content: Content, { schema }: Version): boolean =>
  problemsOf(content, schema).length === 0;

const contentOf = ({ spec, status }: Content): Content => ({ spec, status });

const differenceOf = (a: Content, b: Content): string | undefined =>
  lossesOf(contentOf(a), contentOf(b))[0]?.path.join(".");

class Checker {
  readonly #of: Collection;

  constructor(of: Collection) {
    this.#of = of;
  }

  /** Which law this object breaks, or one of a few edits of it. */
  violationOf(content: Content, version: Version): string | undefined {
    const { group, kind, namespaced } = this.#of;
    const metadata = { name: "example", ...(namespaced && { namespace: "default" }) };
    const object = { apiVersion: `${group}/${version.name}`, kind, metadata, ...content };
    try {
      for (const other of versionsOf(this.#of)) {
        const violation = other === version ? undefined : this.#throughVersion(object, other);
        if (violation) return violation;
      }
      return forgottenFieldsOf(this.#of, this.#in(object, this.#of.version));
    } catch (error) {
      return (error as Error).message;
    }
  }

  #in(object: Resource, version: string): Resource {
    return convertedTo(this.#of, object, `${this.#of.group}/${version}`);
  }

  #isRepeatable(object: Resource, version: string): boolean {
    return deepEqual(this.#in(object, version), this.#in(object, version));
  }

  #throughVersion(object: Resource, other: Version): string | undefined {
    const { version } = parseApiVersion(object.apiVersion!);
    const view = this.#in(object, other.name);
    const bare = { ...view, metadata: object.metadata };
    if (!this.#isRepeatable(object, other.name) || !this.#isRepeatable(bare, version))
      return "converting it twice gives two results: up and down must depend only on the object";
    const lost = differenceOf(object, this.#in(view, version));
    if (lost) return `reading it as ${other.name} and writing it back changes ${lost}`;
    const random = fixedRandom();
    const { length } = placesIn(contentOf(view), other.schema);
    for (let i = 0; i < EDITS_PER_OBJECT; i++) {
      const edit = changed(contentOf(view), other, random(length), (schema) =>
        random(4) === 0 ? undefined : sampleOf(schema, random),
      );
      if (!isValid(edit, other)) continue;
      const stored = this.#unlessRefused({ ...view, status: undefined, ...edit }, version);
      const undone = stored && differenceOf(edit, this.#in(stored, other.name));
      if (undone)
        return `after the edit ${stringifyJson(edit)} as ${other.name}, ${undone} is not read back`;
    }
  }

  /** An edit that would lose a hidden value may be refused. */
  #unlessRefused(edited: Resource, version: string): Resource | undefined {
    try {
      return this.#in(edited, version);
    } catch (error) {
      if ((error as ConversionError).cause instanceof HiddenPartError) return undefined;
      throw new Error(
        `the edit ${stringifyJson(contentOf(edited))} fails: ${(error as Error).message}`,
      );
    }
  }

  /** Removes the fields and items that the failure does not need. */
  shrunk(content: Content, version: Version): Content {
    let smallest = content;
    let index = 0;
    for (let i = 0; i < MAX_SHRINKS && index < placesIn(smallest, version.schema).length; i++) {
      const smaller = changed(smallest, version, index, () => undefined);
      const isSmaller = stringifyJson(smaller).length < stringifyJson(smallest).length;
      if (isSmaller && isValid(smaller, version) && this.violationOf(smaller, version))
        smallest = smaller;
      else index++;
    }
    return smallest;
  }
}

function contentsOf(of: Collection, version: Version, examples: readonly KubeObject[]): Content[] {
  const { name, schema } = version;
  const given = examples
    .filter(({ apiVersion }) => apiVersion === `${of.group}/${name}`)
    .map((example) => withDefaults(pruned(example as Content, schema), schema));
  for (const [problem] of given.map((content) => problemsOf(content, schema)))
    if (problem)
      throw new TypeError(`checkConversions: an example of ${name} is invalid: ${problem}`);
  const random = fixedRandom();
  const contents = [...given];
  const wanted = given.length + OBJECTS_PER_VERSION;
  let problem: string | undefined;
  for (let i = 0; i < OBJECTS_PER_VERSION * ATTEMPTS && contents.length < wanted; i++) {
    const example = i % 2 === 0 ? given[random(given.length)] : undefined;
    const content = example
      ? changed(example, version, random(placesIn(example, schema).length), (inner) =>
          sampleOf(inner, random),
        )
      : withDefaults(sampleOf(schema, random) as Content, schema);
    [problem] = problemsOf(content, schema);
    if (!problem) contents.push(content);
  }
  if (contents.length > 0) return contents;
  throw new Error(
    `checkConversions: cannot generate an object of ${name} (${problem}): pass examples of it`,
  );
}

/** @throws Error with the smallest object that breaks a law */
export function checkLaws(of: Collection, examples: readonly KubeObject[]): void {
  const versions = versionsOf(of);
  const known = versions.map(({ name }) => `${of.group}/${name}`);
  if (!examples.every((example) => known.includes(example?.apiVersion ?? "")))
    throw new TypeError(
      `checkConversions: each example needs the apiVersion ${known.join(" or ")}`,
    );
  const checker = new Checker(of);
  for (const version of versions)
    for (const content of contentsOf(of, version, examples)) {
      if (!checker.violationOf(content, version)) continue;
      const smallest = checker.shrunk(content, version);
      throw new Error(
        `checkConversions: for the ${version.name} object ${stringifyJson(smallest)}: ${checker.violationOf(smallest, version)}`,
      );
    }
}
