// Fixed scripts that give every field of every message a usual value, wrong ones and none. Random
// edits rarely get deep.
import type { FieldSchema, MessageSchema } from "../../../src/api/schema.ts";
import { type Edit, editable, type Json, type JsonObject, usualValue } from "./edits.ts";
import type { Script, Step } from "./script.ts";
import { targetOf } from "./targets.ts";

/** The value as the field holds it. */
export const held = (field: FieldSchema, value: Json): Json =>
  field.list ? [value] : field.map ? { a: value } : value;

/** With only what is required. */
function minimal(field: FieldSchema): Json {
  if (field.message?.json !== "OBJECT") return usualValue(field);
  return Object.fromEntries(
    editable(field.message)
      .filter(({ required }) => required)
      .map((inner) => [inner.json, held(inner, minimal(inner))]),
  );
}

function wrongValues({ type, message }: FieldSchema): Json[] {
  if (type === "string") return ["A_b/"];
  return type?.startsWith("int") ||
    message?.json === "INT_OR_STRING" ||
    message?.json === "QUANTITY"
    ? [-1]
    : [];
}

type ValuesOf = (field: FieldSchema, isPresent: boolean) => (Json | undefined)[];

function usualAndWrongValues(field: FieldSchema, isPresent: boolean): (Json | undefined)[] {
  const usual = minimal(field);
  const wrong = wrongValues(field).map((value) => held(field, value));
  return [
    isPresent ? undefined : held(field, usual),
    ...wrong,
    ...(field.list ? [[usual, usual]] : []),
  ];
}

interface Walk {
  /** What to set a field to. Undefined removes it. */
  valuesOf: ValuesOf;
  /** Names of messages; each is swept where it first occurs. */
  visited: Set<string>;
}

/** @param before the edits that make `value` exist at `path` */
function* editsOf(
  message: MessageSchema,
  value: JsonObject,
  path: Edit["path"],
  before: Edit[],
  walk: Walk,
): Generator<Edit[]> {
  const { valuesOf, visited } = walk;
  if (visited.has(message.name)) return;
  visited.add(message.name);
  for (const field of editable(message)) {
    const [at, present, usual] = [[...path, field.json], value[field.json], minimal(field)];
    const values = valuesOf(field, present !== undefined);
    // Without a name, a server may choose one.
    for (const own of at.join() === "metadata" ? [] : values)
      yield [...before, { path: at, value: own }];
    if (field.message?.json !== "OBJECT") continue;
    const whole = present ?? held(field, usual);
    const key = field.list ? 0 : field.map ? Object.keys(whole!)[0] : undefined;
    const inner = (key === undefined ? whole : (whole as JsonObject)[key]) as JsonObject;
    yield* editsOf(
      field.message,
      inner,
      key === undefined ? at : [...at, key],
      present ? before : [...before, { path: at, value: whole }],
      walk,
    );
  }
}

/** For each field of a kind's sample and each of its values, the edits that set the field. */
export function fieldEdits(kind: string, walk: Walk): { sample: number; all: Generator<Edit[]> } {
  const { schema, samples } = targetOf(kind);
  // Many of a container's fields refer to a volume.
  const withVolumes = samples.findIndex(
    (object) => (object.spec as JsonObject | undefined)?.volumes,
  );
  const sample = Math.max(0, withVolumes);
  return { sample, all: editsOf(schema, { metadata: {}, ...samples[sample] }, [], [], walk) };
}

/** The steps are dry runs, so several can share the object whose status they write. */
const STATUS_STEPS = 6;

export function* sweep(kinds: readonly string[]): Generator<Script> {
  const visited = new Set<string>();
  for (const kind of kinds) {
    const { subresources, isCreateOnly, hasStatusController } = targetOf(kind);
    const { sample, all } = fieldEdits(kind, { valuesOf: usualAndWrongValues, visited });
    const { spec = [], status = [] } = Object.groupBy(all, ([first]) =>
      first!.path[0] === "status" ? "status" : "spec",
    );
    for (const edits of spec)
      yield { kind, sample, watch: false, steps: [{ verb: "create", edits, dryRun: true }] };
    if (isCreateOnly || hasStatusController) continue;
    for (const subresource of subresources.filter(
      (name) => name === "status" || name === "approval",
    ))
      for (let i = 0; i < status.length; i += STATUS_STEPS) {
        const steps = status
          .slice(i, i + STATUS_STEPS)
          .map((edits): Step => ({ verb: "update", subresource, edits, dryRun: true }));
        yield { kind, sample, watch: false, steps: [{ verb: "create", edits: [] }, ...steps] };
      }
  }
}
