// Random changes of an object, by its schema: most leave it valid or nearly so.
import type { FieldSchema, MessageSchema } from "../../../src/api/schema.ts";

export type Json = null | boolean | number | bigint | string | Json[] | { [name: string]: Json };
export type JsonObject = { [name: string]: Json };

/** Sets the value at a path, or removes it. */
export interface Edit {
  path: (string | number)[];
  value?: Json;
}

export class Random {
  readonly #next: () => number;
  constructor(next: () => number) {
    this.#next = next;
  }
  chance(probability: number): boolean {
    return this.#next() < probability;
  }
  below(n: number): number {
    return Math.floor(this.#next() * n);
  }
  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)]!;
  }
  /** Each of the fields with this probability. */
  some<T extends object>(probability: number, fields: T): Partial<T> {
    return Object.fromEntries(
      Object.entries(fields).filter(() => this.chance(probability)),
    ) as Partial<T>;
  }
}

/** Takes no chances but the likely ones, and always the first choice. */
class FirstChoice extends Random {
  constructor() {
    super(() => 0);
  }
  override chance(probability: number): boolean {
    return probability > 0.5;
  }
}

/** Texts that fields with such names usually take. The first row that matches counts. */
const usualTexts: readonly [name: RegExp, values: readonly string[]][] = [
  [/^finalizers$/, ["example.com/a", "example.com/b"]],
  [/^fieldPath$/, ["metadata.name", "metadata.labels", "metadata.labels['a']", "status.podIP"]],
  [/^resource$/, ["limits.cpu", "requests.memory", "pods"]],
  [/^(name|volumeName|containerName)$/, ["a", "b", "c"]],
  [/^status$/, ["True", "False", "Unknown"]],
  [/^operator$/, ["In", "NotIn", "Exists"]],
  [/^type$/, ["a", "Ready", "Pod", "Container"]],
  [/^url$/, ["https://a.example.com/a", "http://a.example.com"]],
  [/cidr|except|ranges/i, ["192.0.2.0/24", "192.0.2.0/25", "2001:db8::/64"]],
  [/ips?$|^addresses|nameservers/i, ["192.0.2.7", "2001:db8::7"]],
  [/path$|dir$|urls$/i, ["/a", "a/b", "/"]],
  [/apiVersion$/, ["v1", "apps/v1"]],
  [/^kind$/, ["Pod", "User", "Group", "ServiceAccount"]],
  [/expression$/i, ["true", "1 < 2", "'text'"]],
  [/^key$|keys?$/i, ["a", "example.com/a"]],
  [/host|domain|driver/i, ["a.example.com", "a"]],
  [/./, ["a", "b", "example.com/a"]],
];
const oddTexts: readonly string[] = [
  "",
  "A_b",
  " a",
  "a/b/c",
  "-",
  "../a",
  "*",
  "1",
  "é",
  "a<b",
  "x".repeat(64),
  "x".repeat(254),
];
const oddAddresses: readonly string[] = [
  "",
  "a",
  "127.0.0.1",
  "224.0.0.1",
  "192.0.02.7",
  "::ffff:192.0.2.7",
  "2001:DB8::7",
  "192.0.2.7/24",
];
const mapKeys: readonly string[] = ["a", "example.com/b"];
/** Annotations that validation, warnings or defaults read. */
const annotations: Readonly<Record<string, readonly string[]>> = {
  "controller.kubernetes.io/pod-deletion-cost": ["1", "+1"],
  "seccomp.security.alpha.kubernetes.io/pod": ["runtime/default", "localhost/a"],
  "container.seccomp.security.alpha.kubernetes.io/c": ["unconfined", "localhost/../a"],
  "container.apparmor.security.beta.kubernetes.io/c": ["runtime/default", "localhost/a"],
  "kubernetes.io/config.mirror": ["a"],
  "kubernetes.io/ingress.class": ["a"],
  "volume.beta.kubernetes.io/storage-class": ["a", "b"],
  "service.beta.kubernetes.io/load-balancer-source-ranges": ["192.0.2.0/24, 2001:db8::/64"],
  "service.kubernetes.io/topology-aware-hints": ["auto"],
  "service.kubernetes.io/topology-mode": ["auto", "Disabled"],
};
const resourceNames: readonly string[] = [
  "cpu",
  "memory",
  "storage",
  "example.com/b",
  "hugepages-2Mi",
];

/**
 * Integers at the limits of int32, of a double, of int64 and of a time.Duration in seconds, and
 * beyond them.
 */
export const boundaries: readonly Json[] = [
  -(2 ** 31),
  2 ** 31,
  999_999_999_999,
  2 ** 53 - 1,
  2n ** 53n + 1n,
  2n ** 63n - 1n,
  -(2n ** 63n),
  2n ** 63n,
];

/** How often a value is one that is probably wrong. */
const ODD = 0.12;

function scalar(field: FieldSchema, random: Random): Json {
  const isOdd = random.chance(ODD);
  if (field.type === "bool") return random.chance(0.6);
  if (field.type === "bytes") return isOdd ? "" : "Yg==";
  if (field.type !== "string" && !isOdd && random.chance(ODD)) return random.pick(boundaries);
  if (field.type !== "string")
    return random.pick(isOdd ? [-1, 0, 65_536, 2 ** 31 - 1] : [1, 2, 80, 3600]);
  if (isOdd)
    return random.pick(/ips?$|cidr|addresses|ranges/i.test(field.json) ? oddAddresses : oddTexts);
  return random.pick(
    field.values?.values ?? usualTexts.find(([name]) => name.test(field.json))![1],
  );
}

function element(field: FieldSchema, random: Random, depth: number): Json {
  const { message } = field;
  if (!message) return scalar(field, random);
  const isOdd = random.chance(ODD);
  switch (message.json) {
    case "TIME":
      return "2020-01-01T00:00:00Z";
    case "MICRO_TIME":
      return "2020-01-01T00:00:00.000001Z";
    case "DURATION":
      return "1m";
    case "QUANTITY":
      return random.pick(isOdd ? ["-1", "0", "1.0001m"] : ["1", "500m", "2Mi", "1000m"]);
    case "INT_OR_STRING":
      return random.pick(isOdd ? [-1, 0, "", "101%"] : [1, 80, "50%", "http"]);
    case "STRING_LIST":
      return ["a"];
    case "OBJECT":
      return object(message, random, depth + 1);
    default:
      return random.chance(0.5) ? { untyped: random.pick(boundaries.slice(0, -1)) } : { a: "b" };
  }
}

/** Of a field that is no object. */
export const usualValue = (field: FieldSchema): Json => element(field, new FirstChoice(), 0);

function object(message: MessageSchema, random: Random, depth: number): JsonObject {
  const fields = editable(message);
  const isChosen = (field: FieldSchema): boolean =>
    random.chance(field.required ? 0.95 : depth > 3 ? 0 : 1.2 / fields.length);
  return Object.fromEntries(
    fields.filter(isChosen).map((field) => [field.json, fieldValue(field, random, depth)]),
  );
}

function fieldValue(field: FieldSchema, random: Random, depth: number): Json {
  const count = random.pick([0, 1, 1, 1, 1, 1, 1, 2]);
  if (field.list) return Array.from({ length: count }, () => element(field, random, depth));
  if (!field.map) return element(field, random, depth);
  if (field.json === "annotations" && random.chance(0.5)) {
    const [key, values] = random.pick(Object.entries(annotations));
    return { [key]: random.pick(random.chance(ODD) ? oddTexts : values) };
  }
  const keys = field.message?.json === "QUANTITY" ? resourceNames : mapKeys;
  const entry = (): [string, Json] => [
    random.pick(random.chance(ODD / 2) ? oddTexts : keys),
    element(field, random, depth),
  ];
  return Object.fromEntries(Array.from({ length: count }, entry));
}

/** The rest of the metadata identifies the object, or is set by the server. */
export const editable = (message: MessageSchema): readonly FieldSchema[] =>
  message.name.endsWith(".ObjectMeta")
    ? message.jsonFields.filter(({ json }) =>
        ["labels", "annotations", "ownerReferences", "finalizers"].includes(json),
      )
    : message.jsonFields;

const isObject = (value: Json | undefined): value is JsonObject =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/**
 * Walks down what `base` has, and changes one field there.
 * @param top the fields to start from, besides the metadata
 */
export function randomEdit(
  schema: MessageSchema,
  base: JsonObject,
  random: Random,
  top: (name: string) => boolean,
): Edit {
  const path: Edit["path"] = [];
  let [message, at] = [schema, base];
  for (;;) {
    const fields = editable(message).filter(
      ({ json }) => path.length > 0 || json === "metadata" || top(json),
    );
    const present = fields.filter(
      ({ json }) => at[json] !== undefined && (json !== "metadata" || random.chance(0.2)),
    );
    const field = random.pick(present.length > 0 && random.chance(0.65) ? present : fields);
    path.push(field.json);
    const value = at[field.json];
    const index = Array.isArray(value) ? random.below(value.length) : 0;
    const inner = Array.isArray(value) ? value[index] : value;
    const mustDescend =
      path.length === 1 && ["metadata", "spec", "status"].includes(field.json) && !field.list;
    if (
      field.message?.json !== "OBJECT" ||
      field.map ||
      !(mustDescend || (isObject(inner) && random.chance(0.9)))
    )
      return value !== undefined && random.chance(0.25)
        ? { path }
        : { path, value: fieldValue(field, random, 0) };
    if (Array.isArray(value)) path.push(index);
    [message, at] = [field.message, isObject(inner) ? inner : {}];
    if (editable(message).length === 0) return { path, value: {} };
  }
}

/** A copy with the edits; `removed` stands for what they remove, as null does in a patch. */
export function edited(base: JsonObject, edits: readonly Edit[], removed?: null): JsonObject {
  const result = structuredClone(base);
  for (const { path, value = removed } of edits) {
    let at = result as Record<string | number, Json | undefined>;
    for (const [i, name] of path.slice(0, -1).entries()) {
      if (typeof at[name] !== "object" || at[name] === null)
        at[name] = typeof path[i + 1] === "number" ? [] : {};
      at = at[name] as typeof at;
    }
    if (value === undefined) delete at[path.at(-1)!];
    else at[path.at(-1)!] = structuredClone(value);
  }
  return result;
}
