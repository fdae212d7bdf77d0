// Checks an author's `up` and `down` against the laws of conversion, without a cluster.
import { deepEqual } from "../../api/equal.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { versionsOf } from "../custom-resource.ts";
import type { Collection } from "../resources.ts";
import { convertedTo, TooLargeError, versionsInUse } from "./conversion.ts";
import { forgottenFieldsOf } from "./forgotten-fields.ts";
import { samplesFor } from "./sample-values.ts";
import { type Content, problemsOf, pruned, type Resource } from "./schema-fit.ts";

/** Objects in which several fields vary at once. */
const SEEDS = Array.from({ length: 100 }, (_, i) => `${i} is the seed`);
const MAX_PRINTED_LENGTH = 2000;

/** Which law this object breaks. */
function violationOf(of: Collection, object: Resource, repeats: boolean): string | undefined {
  const convert = () => versionsInUse(of).map((version) => convertedTo(of, object, version));
  try {
    const views = convert();
    if (repeats && !deepEqual(views, convert()))
      return "converting it twice gives two results: up and down must depend only on the object";
    return forgottenFieldsOf(of, views[0]!);
  } catch (error) {
    // Any field without a bound can outgrow the annotations.
    return (error as Error).cause instanceof TooLargeError ? undefined : (error as Error).message;
  }
}

/** @throws Error with an object that breaks a law */
export function checkLaws(of: Collection, examples: readonly Resource[]): void {
  const versions = versionsOf(of);
  const { sampleOf, variantsOf } = samplesFor(versions.map(({ schema }) => schema));
  const metadata = { name: "example", uid: "1", ...(of.namespaced && { namespace: "default" }) };
  if (!examples.every((example) => versions.some((v) => v.apiVersion === example?.apiVersion)))
    throw new TypeError("checkConversions: an example has no apiVersion of the resource");
  for (const { name, apiVersion, schema } of versions) {
    const isValid = (content: Content): boolean => problemsOf(content, schema).length === 0;
    const valid = (all: IteratorObject<unknown>): IteratorObject<Content> =>
      all.map((each) => pruned(each as Content, schema, true)).filter(isValid);
    const own = examples.filter((example) => example.apiVersion === apiVersion);
    const [problem] = own.flatMap((example) => problemsOf(pruned(example, schema, true), schema));
    if (problem) throw new TypeError(`checkConversions: an example is invalid: ${problem}`);
    const samples = [...valid(["", ...SEEDS].values().map((seed) => sampleOf(schema, seed)))];
    const bases = [...samples.slice(0, 1), ...valid(own.values())];
    if (bases.length === 0)
      throw new Error(`checkConversions: cannot generate an object of ${name}: pass examples`);
    // The smallest object and its variants come first, because they show best what fails.
    for (const group of [bases, ...bases.map((base) => valid(variantsOf(schema, base))), samples])
      for (const content of group) {
        const object = { apiVersion, kind: of.kind, metadata, ...content };
        const violation = violationOf(of, object, group === samples);
        const text = violation && stringifyJson(content).slice(0, MAX_PRINTED_LENGTH);
        if (text) throw new Error(`checkConversions: for the ${name} object ${text}: ${violation}`);
      }
  }
}
