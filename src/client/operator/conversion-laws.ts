// Checks an author's `up` and `down` against the laws of conversion, without a cluster.
import { deepEqual, isComposite } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { type Version, versionsOf } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { convertedTo, type Resource, TooLargeError, versionsInUse } from "./conversion.ts";
import { forgottenFieldsOf } from "./forgotten-fields.ts";
import { lossesOf } from "./losses.ts";
import { type Random, Samples } from "./sample-values.ts";
import { type Content, problemsOf, pruned, withDefaults } from "./schema-fit.ts";

const RANDOM_OBJECTS = 60;
/** A CEL rule may refuse most of the random objects. */
const ATTEMPTS = 1200;
/** Bounds the checks that make a failing object smaller. */
const MAX_SHRINKS = 200;
const MAX_PRINTED_LENGTH = 2000;

/** The same sequence in each run, so that a failure repeats. */
function fixedRandom(): Random {
  let state = 1;
  return (limit) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * limit);
  };
}

const stored = (content: unknown, { schema }: Version): Content =>
  withDefaults(pruned(content as Content, schema), schema);

/** Which law this object breaks. */
function violationOf(of: Collection, content: Content, version: Version): string | undefined {
  const { group, kind, namespaced } = of;
  const metadata = { name: "example", uid: "1", ...(namespaced && { namespace: "default" }) };
  const object: Resource = { apiVersion: `${group}/${version.name}`, kind, metadata, ...content };
  try {
    for (const other of versionsInUse(of)) {
      const view = convertedTo(of, object, other);
      if (!deepEqual(view, convertedTo(of, object, other)))
        return "converting it twice gives two results: up and down must depend only on the object";
      const { spec, status } = convertedTo(of, view, object.apiVersion!, true);
      const [lost] = lossesOf(content, { spec, status });
      if (lost) return `reading it as ${other} and writing it back changes ${lost.path.join(".")}`;
    }
    return forgottenFieldsOf(of, convertedTo(of, object, `${group}/${of.version}`));
  } catch (error) {
    // Any field without a bound can outgrow the annotations.
    return (error as Error).cause instanceof TooLargeError ? undefined : (error as Error).message;
  }
}

/** Copies of a value that lack one field or item. */
function* smallerThan(value: unknown): Generator<unknown> {
  if (!isComposite(value)) return;
  for (const key of Object.keys(value))
    for (const member of [undefined, ...smallerThan(value[key])])
      yield Array.isArray(value)
        ? value.toSpliced(Number(key), 1, ...(member === undefined ? [] : [member]))
        : { ...value, [key]: member };
}

/** Removes the fields and items that the failure does not need. */
function shrunk(of: Collection, content: Content, version: Version): Content {
  const smaller = smallerThan(content)
    .take(MAX_SHRINKS)
    .map((each) => stored(each, version))
    .filter((each) => stringifyJson(each).length < stringifyJson(content).length)
    .find(
      (each) => problemsOf(each, version.schema).length === 0 && violationOf(of, each, version),
    );
  return smaller ? shrunk(of, smaller, version) : content;
}

/** The valid ones of the examples, of random objects, and of the variants of a few. */
function* contentsOf(version: Version, samples: Samples, examples: Content[]): Generator<Content> {
  const { name, schema } = version;
  const problemOf = (content: Content): string | undefined => problemsOf(content, schema)[0];
  const invalid = examples.map(problemOf).find(Boolean);
  if (invalid)
    throw new TypeError(`checkConversions: an example of ${name} is invalid: ${invalid}`);
  const random = fixedRandom();
  const smallest = stored(samples.of(schema), version);
  const generated = Iterator.from(Array(ATTEMPTS))
    .map(() => stored(samples.of(schema, random), version))
    .filter((each) => !problemOf(each))
    .take(RANDOM_OBJECTS)
    .toArray();
  const bases = [...examples, ...(problemOf(smallest) ? generated.slice(0, 1) : [smallest])];
  if (bases.length === 0)
    throw new Error(
      `checkConversions: cannot generate an object of ${name} (${problemOf(smallest)}): pass examples of it`,
    );
  yield* bases;
  for (const base of bases)
    yield* samples
      .variantsOf(base, schema)
      .map((each) => stored(each, version))
      .filter((each) => !problemOf(each));
  yield* generated;
}

/** @throws Error with the smallest object that breaks a law */
export function checkLaws(of: Collection, examples: readonly KubeObject[]): void {
  const versions = versionsOf(of);
  const known = versions.map(({ name }) => `${of.group}/${name}`);
  if (!examples.every((example) => known.includes(example?.apiVersion ?? "")))
    throw new TypeError(
      `checkConversions: each example needs the apiVersion ${known.join(" or ")}`,
    );
  const samples = new Samples(versions.map(({ schema }) => schema));
  for (const [i, version] of versions.entries()) {
    const own = examples.filter(({ apiVersion }) => apiVersion === known[i]);
    const contents = contentsOf(
      version,
      samples,
      own.map((each) => stored(each, version)),
    );
    const failing = contents.find((content) => violationOf(of, content, version));
    if (!failing) continue;
    const smallest = shrunk(of, failing, version);
    const text = stringifyJson(smallest).slice(0, MAX_PRINTED_LENGTH);
    throw new Error(
      `checkConversions: for the ${version.name} object ${text}: ${violationOf(of, smallest, version)}`,
    );
  }
}
