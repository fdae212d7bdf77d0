// Generates objects of built-in kinds in which one list, map or string field is scaled to a given
// size.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { apiVersion } from "../../api/object.ts";
import type { FieldSchema, MessageSchema } from "../../api/schema.ts";
import { kinds } from "../../testing/default-version.ts";

export type Json = Record<string, unknown>;

export const times = <T>(n: number, make: (i: number) => T): T[] =>
  Array.from({ length: n }, (_, i) => make(i));
const keys = (n: number, value: (i: number) => unknown = () => "v"): Json =>
  Object.fromEntries(times(n, (i) => [`k${i}`, value(i)]));

/**
 * A collection's URL path and a generator of objects of size `n`. Pass `version` 2 to get a
 * modified object for an update.
 */
export interface SizedObjectGenerator {
  readonly path: string;
  readonly kind?: Kind;
  object(n: number, name: string, version: number): Json;
}

/**
 * One valid example object per kind, taken from the validation test data that was recorded from
 * upstream.
 */
const examples = new Map<Kind, Json>();
for (const line of readFileSync(
  join(import.meta.dir, "../../api/validation/testdata/upstream.txt"),
  "utf8",
).split("\n")) {
  const [name, errors, text] = line.split("\t");
  const kind = errors === "" && kinds.find((k) => `${k.group}/${k.version}/${k.kind}` === name);
  if (kind && !examples.has(kind)) examples.set(kind, JSON.parse(text!));
}

/**
 * The paths of all lists, maps and strings of a message. Pod and Job templates are skipped, since
 * those kinds cover them.
 */
function scalableFieldPaths(
  schema: MessageSchema,
  ancestors: readonly FieldSchema[] = [],
): FieldSchema[][] {
  return schema.jsonFields.flatMap((field) => {
    if (
      field.json === "status" ||
      /^(job)?template$/i.test(field.json) ||
      ancestors.includes(field)
    )
      return [];
    const path = [...ancestors, field];
    const own = field.list || field.map || field.type === "string" ? [path] : [];
    return field.message?.json === "OBJECT" && !field.map
      ? [...own, ...scalableFieldPaths(field.message, path)]
      : own;
  });
}

const scalars: Json = {
  QUANTITY: "1",
  INT_OR_STRING: 1,
  TIME: "2026-01-01T00:00:00Z",
  bool: true,
  bytes: "YQ==",
};

/** A plausible value, which differs for each `i` where its type allows. */
function sample(field: FieldSchema, i: number, version: number): unknown {
  if (field.message?.json === "OBJECT") {
    const set = field.message.jsonFields.filter(
      (f) => !f.list && !f.map && (f.required || ["name", "value", "ip"].includes(f.json)),
    );
    return Object.fromEntries(
      set.map((f) => [f.json, sample(f, f.json === "value" ? i + version : i, version)]),
    );
  }
  if (field.json === "ip") return `10.1.${i >> 8}.${i & 255}`;
  if (field.type === "string") return field.values?.values[0] ?? `a${i}`;
  return field.type?.startsWith("int")
    ? i + 1
    : (scalars[field.type ?? field.message?.json ?? ""] ?? null);
}

/**
 * The ways to fill a field. For lists and maps, the key names the pattern of items. For strings,
 * the value is the repeated text.
 */
export const shapes = { distinct: "1", equal: "a.", reversed: "-" } as const;

function valueOfSize(
  field: FieldSchema,
  shape: keyof typeof shapes,
  n: number,
  version: number,
): unknown {
  const index = (i: number) =>
    shape === "equal" ? 0 : shape === "reversed" && version === 2 ? n - 1 - i : i;
  if (field.list) return times(n, (i) => sample(field, index(i), version));
  return field.map
    ? keys(n, (i) => sample(field, index(i) + version, version))
    : `${shapes[shape].repeat(4 * n)}!`;
}

export function builtinKindGenerator(
  kind: Kind,
  path: readonly FieldSchema[],
  shape: keyof typeof shapes,
): SizedObjectGenerator {
  const put = (into: unknown, [field, ...rest]: readonly FieldSchema[], value: unknown): Json => {
    const current = (into as Json | undefined)?.[field!.json];
    if (rest.length === 0) return { ...(into as Json), [field!.json]: value };
    const inner = put(
      (field!.list ? (current as unknown[] | undefined)?.[0] : current) ?? sample(field!, 0, 1),
      rest,
      value,
    );
    return { ...(into as Json), [field!.json]: field!.list ? [inner] : inner };
  };
  const root = `${kind.group ? "/apis" : "/api"}/${apiVersion(kind)}${kind.namespaced ? "/namespaces/default" : ""}`;
  return {
    kind,
    path: `${root}/${kind.plural}`,
    object: (n, name, version) =>
      put(
        {
          ...examples.get(kind),
          apiVersion: apiVersion(kind),
          kind: kind.kind,
          metadata: { name },
        },
        path,
        valueOfSize(path.at(-1)!, shape, n, version),
      ),
  };
}

const textOf = (kind: Kind, path: readonly FieldSchema[]) =>
  `${kind.kind}.${path.map((field) => field.json).join(".")}`;
export const scalableFields = [...examples.keys()].flatMap((kind) =>
  scalableFieldPaths(kind.schema).map((path) => ({ kind, path, text: textOf(kind, path) })),
);

export function generatorForField(
  text: string,
  shape: keyof typeof shapes = "distinct",
): SizedObjectGenerator {
  const { kind, path } = scalableFields.find((dimension) => dimension.text === text)!;
  return builtinKindGenerator(kind, path, shape);
}
