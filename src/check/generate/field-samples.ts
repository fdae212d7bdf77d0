// Derives samples from the schema of the field in which a value lands. A schema does not have all
// the rules of a field, so there can be several samples, among which the API server decides.

import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import { compileRE2 } from "../../platform/re2.ts";
import { ANY_KEY, fieldsOf, type Landing } from "./outline.ts";
import { sampleNameOf, samplePortOf, samplesFor } from "./samples.ts";
import { conforms, type Shape, shapeOf } from "./shapes.ts";
import type { Read } from "./templates.ts";
import { type Path, pathsIn, startsWith } from "./terms.ts";

/** These only make sense with labels, nodes or objects that a sample cannot know. */
const NO_SAMPLE = /selector$|^(matchLabels|matchExpressions|nodeName|namespace|dataSource(Ref)?)$/i;
const MAX_DEPTH = 8;
const MAX_SAMPLES = 4;

/** The texts that validation asks for, by a schema's format or else by the field's name. */
const formats: readonly (readonly [name: RegExp, text: (name: string) => string])[] = [
  [/^byte$/, (name) => btoa(name)],
  [/^date-time$/, () => "2030-01-01T00:00:00Z"],
  [/^duration$/, () => "30s"],
  [/^quantity$/, () => "37Mi"],
  [/^clusterIPs?$/, () => "None"],
  [/^(ip(v4)?|nameservers|addresses)$|IPs?$/, () => "192.0.2.1"],
  [/^cidr$/, () => "192.0.2.0/24"],
  [/^except$/, () => "192.0.2.0/25"],
  [
    /^(path|mountPath|devicePath|workingDir|terminationMessagePath|nonResourceURLs)$/,
    (name) => `/${name}`,
  ],
  [/^ur[il]$/, (name) => `https://${name}.example.com`],
  [/^schedule$/, () => "7 3 * * *"],
  [/^timeZone$/, () => "Etc/UTC"],
  [/^fieldPath$/, () => "metadata.name"],
  [/^(finalizers|conditionType|controller(Name)?)$/, (name) => `example.com/${name}`],
  [/^pathType$/, () => "Prefix"],
  [/^verbs$/, () => "get"],
];

/** What no schema says about these messages. */
const samplesByTitle: Readonly<Record<string, (name: string) => object>> = {
  VolumeResourceRequirements: () => ({ requests: { storage: "37Mi" } }),
  HTTPIngressPath: (name) => ({
    path: `/${name}`,
    pathType: "Prefix",
    backend: { service: { name, port: { number: 80 } } },
  }),
  PolicyRule: (name) => ({ apiGroups: ["example.com"], resources: [name], verbs: ["get"] }),
  PersistentVolumeClaimSpec: () => ({
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "37Mi" } },
  }),
};

function matches(pattern: string, text: string): boolean {
  try {
    return compileRE2(pattern).matcher(text).find();
  } catch {
    // The API server reports the CRD.
    return false;
  }
}

function textsFor(shape: Shape, key: string, name: string): string[] {
  const { format = "", pattern, minLength = 0, maxLength = Infinity } = shape;
  const usual = [format, key].flatMap((each) => formats.filter(([form]) => form.test(each)));
  const others = pattern ? [...formats.map(([, text]) => text(name)), "1", "a", "A"] : [];
  return [...usual.map(([, text]) => text(name)), name, ...others].filter(
    (text) =>
      text.length >= minLength && text.length <= maxLength && (!pattern || matches(pattern, text)),
  );
}

function numbersFor(
  { minimum = 1, maximum = Infinity }: Shape,
  key: string,
  name: string,
): number[] {
  if (/nodePort$/i.test(key)) return samplesFor("nodePort", [name]) as number[];
  const numbers = /port$|^number$/i.test(key) ? [samplePortOf([name])] : [2, 1, 3600];
  return numbers.map((number) => Math.min(Math.max(number, minimum), maximum));
}

const isTyped = (shape: Shape): boolean =>
  Boolean(shape.type ?? shape["x-kubernetes-int-or-string"]);

const isScalar = ({ type }: Shape): boolean => type !== "object" && type !== "array";

/** A list's items and a map's values have the key of their field. */
class Sampler {
  readonly #path: Path;

  constructor(path: Path) {
    this.#path = path;
  }

  samples(shape: Shape, key: string, name: string, depth = 0): unknown[] {
    if (depth > MAX_DEPTH) return [];
    const titled = samplesByTitle[shape.title ?? ""];
    if (titled) return [titled(name)];
    const isOwn = depth === 0 || shape.type !== "string";
    const listed = isOwn && !shape.pattern ? (samplesFor(key, this.#path) ?? []) : [];
    const fitting = listed.filter((form) => isTyped(shape) && conforms(form, shape));
    return [...fitting, ...this.#derive(shape, key, name, depth)];
  }

  #derive(shape: Shape, key: string, name: string, depth: number): unknown[] {
    if (shape.enum) return [...shape.enum];
    if (shape["x-kubernetes-int-or-string"]) return numbersFor(shape, key, name);
    switch (shape.type) {
      case "string":
        return [...textsFor(shape, key, name), ...(shape.default ? [shape.default] : [])];
      case "integer":
      case "number":
        return numbersFor(shape, key, name);
      case "boolean":
        return [true, false];
      case "array":
        return this.#lists(shape, key, name, depth);
      case "object":
        return shape.properties
          ? this.#structs(shape, name, depth)
          : this.#maps(shape, key, name, depth);
      default:
        return [];
    }
  }

  /** A wrong indentation often shows only in the second line. */
  #lists({ items = {}, maxItems }: Shape, key: string, name: string, depth: number): unknown[] {
    const singles = this.samples(items, key, name, depth + 1).map((item) => [item]);
    if (singles.length === 0 || items.type !== "string" || maxItems === 1) return singles;
    const [first] = singles[0]!;
    const second = this.samples(items, key, `${name}-2`, depth + 1).find((item) => item !== first);
    return items.enum || second === undefined ? singles : [[first, second], ...singles];
  }

  #maps(shape: Shape, key: string, name: string, depth: number): unknown[] {
    const { additionalProperties: values } = shape;
    const element = typeof values === "object" ? values : { type: "string" };
    const [value] = this.samples(element, key, name, depth + 1);
    if (value === undefined) return [];
    return element.format === "quantity"
      ? [{ memory: value }]
      : [{ [name]: value, [`${name}-2`]: value }];
  }

  /** With the required fields and a name. Many structs also need one of their other fields. */
  #structs(shape: Shape, name: string, depth: number): unknown[] {
    const { properties = {}, required = [] } = shape;
    const keys = Object.keys(properties);
    const needed = keys.filter((key) => required.includes(key) || key === "name");
    const optional = keys.filter((key) => !needed.includes(key) && !NO_SAMPLE.test(key));
    const scalars = optional.filter((key) => isScalar(properties[key]!));
    const choices = [
      ...(depth <= 1 && needed.length < 2 ? [[...needed, ...scalars].slice(0, 2)] : []),
      needed,
      ...optional.slice(0, depth <= 1 ? 3 : 1).map((key) => [...needed, key]),
    ];
    const samples: object[] = [];
    for (const chosen of choices.filter(({ length }) => length > 0)) {
      const entries = chosen.map((key) => [
        key,
        this.samples(properties[key]!, key, name, depth + 1)[0],
      ]);
      if (entries.every(([, value]) => value !== undefined))
        samples.push(Object.fromEntries(entries));
      if (depth > 1 && samples.length > 0) break;
    }
    return samples;
  }
}

/** @param path that of the value, which gives the samples their name */
export function samplesOfField(
  { slot, isAppended }: Landing,
  path: Path,
  crds: readonly CustomResourceDefinition[],
): unknown[] {
  const shape = shapeOf(slot, crds);
  const key = fieldsOf(slot).findLast((each) => each !== ANY_KEY) ?? "";
  if (!shape || (NO_SAMPLE.test(key) && key !== "nodeSelector")) return [];
  // The sample could repeat a field that the template has.
  if (shape.properties && (isAppended || slot.hasEntries)) return [];
  const depth = slot.key === ANY_KEY ? 1 : 0;
  return new Sampler(path).samples(shape, key, sampleNameOf(path), depth).slice(0, MAX_SAMPLES);
}

function withPart(whole: unknown, [key, ...rest]: Path, part: unknown): unknown {
  if (key === undefined) return whole ?? part;
  if (key === ANY_KEY) return [withPart((whole as unknown[] | undefined)?.[0], rest, part)];
  const fields = (whole ?? {}) as Record<string, unknown>;
  return { ...fields, [key]: withPart(fields[key], rest, part) };
}

/**
 * For a list or a map over which a template ranges: one item, with the parts that are always printed.
 * @param reads those of the value and of its parts
 */
export function samplesOfParts(
  reads: readonly Read[],
  path: Path,
  crds: readonly CustomResourceDefinition[],
): unknown[] {
  const isTested = (part: Path, { path: printed }: Read): boolean =>
    part.length > path.length + 1 &&
    startsWith(part, path) &&
    !startsWith(printed, [...part, ANY_KEY]);
  const isOptional = (read: Read): boolean =>
    read.via.includes("default") ||
    read.guards.flatMap(pathsIn).some((part) => isTested(part, read));
  let item: unknown;
  for (const read of reads) {
    if (read.path[path.length] !== ANY_KEY || !read.landing || isOptional(read)) continue;
    const [part] = samplesOfField(read.landing, path, crds);
    if (part !== undefined) item = withPart(item, read.path.slice(path.length + 1), part);
  }
  return item === undefined ? [] : [[item], { [sampleNameOf(path)]: item }];
}
