// What a chart's files say about each of its values, and which other values are worth a try.

import { encodeYaml } from "../../api/codec/yaml.ts";
import { deepEqual, isObject } from "../../api/equal.ts";
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { samplesOfField, samplesOfParts } from "./field-samples.ts";
import { samplePortOf, samplesFor } from "./samples.ts";
import type { Setting } from "./settings.ts";
import { KEEPS_VALUE, type Read, type Scan, scanTemplates, type Templates } from "./templates.ts";
import {
  isBlank,
  isSettable,
  keyOfPath,
  type Lookup,
  type Path,
  partsOf,
  pathsIn,
  startsWith,
  textOf,
  valueAt,
} from "./terms.ts";

export interface ChartSource {
  /** The chart's own, and the helpers of its dependencies. */
  readonly templates: Templates;
  /** The text of values.yaml. */
  readonly valuesText: string;
  /** The defaults, with the values of the case on top. */
  readonly values: unknown;
  /** The values that the user has given with `--set`, which stay. */
  readonly fixed: readonly Path[];
  readonly schema: unknown;
  /** The keys of the values that go to dependencies. */
  readonly subcharts: readonly string[];
  /** Those of the chart and of its cluster. */
  readonly crds: readonly CustomResourceDefinition[];
}

interface Samples {
  readonly forms: unknown[];
  /** "field" is for a sample of samples.ts, where the fields that get the value are known. */
  readonly origin: "name" | "field" | "schema";
}

export const RENAME = /name(space)?Override$/;
export const SWITCH = /^(enabled?|create)$/;
export const PORT = /(^|\.)port(Number)?$|Port$|[pP]orts\.\w+$/;
/** The functions that work with any sample, besides those that keep it. */
const TAKES_ANY =
  /^(and|or|not|empty|eq|ne|gt|len|(kind|type)(Is|Of)|contains|hasKey|printf?|lower|upper|replace|join|dict|list|sha256sum)$/;
const COUNT = /^replica(s|Count)$/;
const serviceTypes = ["LoadBalancer", "NodePort", "ClusterIP"];
const MAX_ENUM_VALUES = 6;

function typeOf(value: unknown): string {
  if (Array.isArray(value)) return "array";
  return Number.isInteger(value) ? "integer" : typeof value;
}

const isStructured = (sample: unknown): boolean => isObject([sample].flat()[0]);

function leavesOf(value: unknown, path: Path): Setting[] {
  if (!isObject(value) || isBlank(value)) return [{ path, value }];
  return Object.entries(value).flatMap(([name, each]) => leavesOf(each, [...path, name]));
}

function schemaAt(root: unknown, path: Path): Record<string, unknown> {
  const resolve = (schema: unknown): unknown => {
    const reference = String(valueAt(schema, ["$ref"]));
    return reference.startsWith("#/") ? valueAt(root, reference.split("/").slice(1)) : schema;
  };
  let schema = resolve(root);
  for (const name of path.slice(1)) {
    const isClosed = valueAt(schema, ["additionalProperties"]) === false;
    schema = resolve(valueAt(schema, ["properties", name]));
    if (isClosed && !schema) return { enum: [] };
  }
  return isObject(schema) ? schema : {};
}

function isAllowed(schema: Record<string, unknown>, value: unknown): boolean {
  if (Array.isArray(schema.enum)) return schema.enum.includes(value);
  const types = [schema.type ?? typeOf(value)].flat();
  if (Array.isArray(value))
    return (
      types.includes("array") && (!isObject(schema.items) || isAllowed(schema.items, value[0]))
    );
  return types.includes(typeOf(value)) || types.includes(typeof value);
}

/** The texts with which conditions compare each value. */
function comparisonsIn({ branches }: Scan): Map<string, Set<string>> {
  const found = new Map<string, Set<string>>();
  for (const term of branches.flatMap(({ guards }) => partsOf(guards.at(-1)!))) {
    const parts = partsOf(term);
    const calls = parts.flatMap((part) => ("call" in part ? part.call : []));
    const [path, other] = pathsIn(term);
    if (!path || other || !/^(eq|ne|has)(,(lower|toString|default|list))*$/.test(calls.join()))
      continue;
    const texts = parts.flatMap((part) => textOf(part) || []);
    found.set(keyOfPath(path), new Set([...(found.get(keyOfPath(path)) ?? []), ...texts]));
  }
  return found;
}

export class ChartValues {
  readonly source: ChartSource;
  readonly scan: Scan;
  readonly declared: readonly Setting[];
  /** The reads of each value and of its parts. */
  readonly #reads = new Map<string, Read[]>();
  readonly #comparisons: Map<string, Set<string>>;
  readonly #alternatives = new Map<string, unknown[]>();
  readonly #samples = new Map<string, Samples>();
  readonly #keysInComments: Set<string>;

  constructor(source: ChartSource) {
    this.source = source;
    this.scan = scanTemplates(source.templates, source.valuesText);
    this.declared = leavesOf(source.values, ["Values"]);
    this.#comparisons = comparisonsIn(this.scan);
    const comments = source.valuesText.match(/#.*/g) ?? [];
    this.#keysInComments = new Set(comments.flatMap((line) => line.match(/\b[\w-]+(?=:)/g) ?? []));
    for (const read of this.scan.reads)
      for (const index of read.path.keys()) {
        const key = keyOfPath(read.path.slice(0, index + 1));
        this.#reads.getOrInsert(key, []).push(read);
      }
  }

  at(path: Path): unknown {
    return path[0] === "Values" ? valueAt(this.source.values, path.slice(1)) : false;
  }

  with(settings: readonly Setting[]): Lookup {
    return (path) => {
      const setting = settings.find((each) => startsWith(path, each.path));
      return setting ? valueAt(setting.value, path.slice(setting.path.length)) : this.at(path);
    };
  }

  isChange({ path, value }: Setting): boolean {
    return !deepEqual(value, this.at(path));
  }

  changesIn(settings: readonly Setting[]): Setting[] {
    return settings.filter((setting) => this.isChange(setting));
  }

  /** The reads of a value and of its parts. */
  readsOf(path: Path): readonly Read[] {
    return this.#reads.get(keyOfPath(path)) ?? [];
  }

  /** The reads that take a value as a part of a larger one. */
  readsAround(path: Path): Read[] {
    return this.scan.reads.filter(
      (read) =>
        read.use !== "test" && read.path.length < path.length && startsWith(path, read.path),
    );
  }

  /** Whether the chart leaves a value for its user to fill in. A misspelled one is not such. */
  isLeftOpen(path: Path): boolean {
    if (!isBlank(this.at(path))) return false;
    const absent = path.findIndex((_, index) => this.at(path.slice(0, index + 1)) === undefined);
    return (
      absent < 0 ||
      isBlank(this.at(path.slice(0, absent))) ||
      this.#keysInComments.has(path[absent]!) ||
      "type" in schemaAt(this.source.schema, path)
    );
  }

  /** The samples for an empty value, with the form that the chart most likely takes first. */
  formsOf(path: Path): unknown[] {
    return this.#samplesOf(path).forms;
  }

  /** Whether the chart may take a value in a form that is not among its samples. */
  isFormGuessed(path: Path): boolean {
    const { forms, origin } = this.#samplesOf(path);
    if (origin === "name") return forms.length > 1;
    const isLost = ({ use, landing }: Read): boolean =>
      use === "pass" || (use === "print" && !landing);
    return origin === "schema" && forms.length > 0 && this.readsOf(path).some(isLost);
  }

  /** Whether samples.ts has a sample for a value. */
  isWellKnown(path: Path): boolean {
    const { forms, origin } = this.#samplesOf(path);
    return origin !== "schema" && forms.length > 0;
  }

  /** Whether a sample comes from a schema alone, so that a pod may not start with it. */
  isDerived({ path, value }: Setting): boolean {
    const { forms, origin } = this.#samplesOf(path);
    return origin === "schema" && forms.some((form) => deepEqual(form, value));
  }

  #samplesOf(path: Path): Samples {
    const key = keyOfPath(path);
    return this.#samples.getOrInsertComputed(key, () => this.#chooseSamples(path));
  }

  #chooseSamples(path: Path): Samples {
    const none: Samples = { forms: [], origin: "name" };
    if (!isBlank(this.at(path))) return none;
    const { crds } = this.source;
    const reads = this.readsOf(path);
    const whole = reads.filter((read) => read.path.length === path.length && read.use === "print");
    const keys = whole.flatMap(({ field, via }) => (via.includes("printf") ? [] : (field ?? [])));
    const listed = [path.at(-1)!, ...keys].map((name) => samplesFor(name, path)).find(Boolean);
    if (listed?.length === 0) return none;
    const byName = this.#usable(listed ?? [], path, whole);
    // A wrong indentation can move a block into a field that would take other samples.
    const landings = whole
      .flatMap(({ landing }) => landing ?? [])
      .filter(({ isAppended }) => !(isAppended && isStructured(byName[0])));
    // A template that parses or compares a text expects more than its field does.
    const isInterpreted =
      this.#comparisons.has(keyOfPath(path)) ||
      reads.some(({ via }) => via.some((call) => !KEEPS_VALUE.test(call) && !TAKES_ANY.test(call)));
    const ofFields = landings.flatMap((landing) => samplesOfField(landing, path, crds));
    const byField = this.#usable(ofFields, path, whole);
    if (byField.length > 0 && !RENAME.test(path.at(-1)!)) {
      const names = [path.at(-1)!, ...landings.map(({ slot }) => slot.key)];
      const known = names.flatMap((name) => samplesFor(name, path) ?? []);
      const isListed = known.some((form) => deepEqual(form, ofFields[0]));
      if (isListed) return { forms: byField, origin: "field" };
      if (!isInterpreted) return { forms: byField, origin: "schema" };
    }
    const ofParts = isInterpreted ? [] : samplesOfParts(reads, path, crds);
    const byParts = this.#usable(ofParts, path, whole);
    if (byName.length === 0) return { forms: byParts, origin: "schema" };
    return { forms: [...byName, ...byParts], origin: byParts.length > 0 ? "field" : "name" };
  }

  /** @param whole the reads that print all of the value */
  #usable(samples: readonly unknown[], path: Path, whole: readonly Read[]): unknown[] {
    const current = this.at(path);
    const forms = [...new Map(samples.map((form) => [stringifyJson(form), form])).values()];
    const takesText = whole.some(
      ({ via }) => via.some((name) => name.endsWith("indent")) && !/Yaml|Json/.test(via.join()),
    );
    if (takesText && !current && typeof forms[0] === "object")
      forms.unshift(encodeYaml(forms[0]).trimEnd());
    const hasType = (form: unknown): boolean =>
      typeOf(form) === typeOf(current ?? form) || (current === "" && typeof form !== "object");
    const likely = forms.filter(
      (form) => hasType(form) && this.readsOf(path).every((read) => suits(form, read, path.length)),
    );
    const schema = schemaAt(this.source.schema, path);
    if (!likely.some((form) => isAllowed(schema, form))) return [];
    return [...new Set([...likely, ...forms])].filter((form) => isAllowed(schema, form));
  }

  /** The values to try in place of the present one. */
  alternativesOf(path: Path): readonly unknown[] {
    const key = keyOfPath(path);
    if (!isSettable(path) || this.source.fixed.some((each) => startsWith(each, path))) return [];
    if (path[0] === "Capabilities") return [true];
    if (!this.#alternatives.has(key)) {
      const schema = schemaAt(this.source.schema, path);
      const others = this.#candidatesFor(path, schema).filter(
        (value) => !isBlank(value) && this.isChange({ path, value }) && isAllowed(schema, value),
      );
      this.#alternatives.set(key, others.slice(0, MAX_ENUM_VALUES));
    }
    return this.#alternatives.get(key)!;
  }

  #candidatesFor(path: Path, schema: Record<string, unknown>): unknown[] {
    const current = this.at(path);
    const name = path.at(-1)!;
    const key = keyOfPath(path);
    const parent = this.at(path.slice(0, -1));
    const reads = this.readsOf(path);
    const isOnlyTested = reads.every((read) => read.use === "test" && keyOfPath(read.path) === key);
    if (parent && !isObject(parent)) return [];
    if (Array.isArray(schema.enum)) return schema.enum;
    if (typeof current === "boolean") {
      // Some charts write `false` for a name or a map that is not set.
      const isPlaceholder =
        reads.some((read) => keyOfPath(read.path) !== key) ||
        (!isOnlyTested && samplesFor(name, path) !== undefined);
      return isPlaceholder ? [] : [!current];
    }
    if ([schema.type].flat().includes("boolean")) return [true, false];
    if (serviceTypes.includes(current as string)) return serviceTypes;
    if (COUNT.test(name) && typeof current === "number") return [current + 2];
    if (PORT.test(key) && !/nodePort|targetPort/i.test(key) && Number(current) > 0)
      return [typeof current === "string" ? String(samplePortOf(path)) : samplePortOf(path)];
    // Filling in a misspelled value would hide the error of the template that reads it.
    const forms = parent !== undefined || this.isLeftOpen(path) ? this.formsOf(path) : [];
    const compared = typeof (current ?? "") === "string" ? (this.#comparisons.get(key) ?? []) : [];
    const found = [...forms.slice(0, 1), ...compared];
    const isSwitch = (current ?? null) === null && isOnlyTested && reads.length > 0;
    return found.length === 0 && isSwitch && /enable|^create|^use[A-Z]/i.test(name)
      ? [true]
      : found;
  }
}

/** Whether a sample has the part that a template reads, in a form that it can print. */
function suits(sample: unknown, { path, use, via, guards }: Read, depth: number): boolean {
  let part = sample;
  for (const name of path.slice(depth)) {
    if (typeof part !== "object" && part !== undefined) return false;
    part = name === "*" ? Object.values(part ?? {})[0] : valueAt(part, [name]);
  }
  if (use === "range") return typeof part !== "string";
  if (use !== "print" || part !== undefined || via.includes("default")) return true;
  return guards.flatMap(pathsIn).some((each) => each.length > depth && startsWith(path, each));
}
