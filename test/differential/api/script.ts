// A script is a sequence of requests for one object. This generates scripts, and turns their steps
// into requests.

import { DecodeError, decodeJson } from "../../../src/api/codec/json.ts";
import { builtinSchema, encodeProtobuf } from "../../../src/api/codec/protobuf.ts";
import { kindNamed } from "../../../src/api/kinds/mod.ts";
import { applyMergePatch } from "../../../src/api/patch/merge.ts";
import { schemaForVersion } from "../../../src/api/schema.ts";
import type { KubernetesVersion } from "../../../src/api/version.ts";
import { type RawRequest, types } from "../../../src/apiserver/testing/raw-requests.ts";
import { type Edit, edited, type Json, type JsonObject, type Random, randomEdit } from "./edits.ts";
import { stringifyExact } from "./exact-json.ts";
import { subresources, targetOf } from "./targets.ts";

const writes = [
  "update",
  "update",
  "merge",
  "strategic",
  "jsonPatch",
  "apply",
  "apply",
  "apply",
] as const;
const others = ["get", "table", "delete"] as const;

export interface Step {
  verb: "create" | (typeof writes)[number] | (typeof others)[number];
  edits: Edit[];
  subresource?: string;
  manager?: string;
  force?: boolean;
  dryRun?: boolean;
  /** The body of a create or an update is protobuf, if it can be. */
  isProtobuf?: boolean;
}

export interface Script {
  /** A key of `samples`, and which of its samples. */
  kind: string;
  sample: number;
  steps: Step[];
  /** Whether the watch events are compared at the end. */
  watch: boolean;
}

const STEPS = 8;
const CLIENT_SIDE_APPLY = "kubectl-client-side-apply";

/** The valid body that a step's edits apply to. */
function sampleOf(
  script: Pick<Script, "kind" | "sample">,
  subresource: string,
  name: string,
): JsonObject {
  const { body, sample = {} } = subresources[subresource]!;
  const [kind, fields] = body ?? [
    script.kind,
    applyMergePatch(targetOf(script.kind).samples[script.sample], sample) as JsonObject,
  ];
  const at = kind.lastIndexOf("/");
  return {
    apiVersion: kind.slice(0, at),
    kind: kind.slice(at + 1),
    ...fields,
    metadata: { name, ...(fields.metadata as JsonObject) },
  };
}

/** @param version leaves out the fields and values that this version lacks */
export function randomScript(
  kind: string,
  sample: number,
  random: Random,
  version: KubernetesVersion | undefined,
): Script {
  const target = targetOf(kind);
  const usable = target.hasStatusController
    ? []
    : target.subresources.filter((name) => name in subresources);
  const step = (verb: Step["verb"], subresource = ""): Step => {
    const { body, edits, isCreated } = subresources[subresource]!;
    const whole = body ? kindNamed(body[0] as never).schema : target.schema;
    const schema = version ? schemaForVersion(version, whole) : whole;
    const base = sampleOf({ kind, sample }, subresource, "a");
    const count = (others as readonly string[]).includes(verb)
      ? 0
      : random.pick([0, 1, 1, 1, 1, 2, 2]);
    const startsAt = (field: string): boolean => edits(field) || random.chance(0.05);
    return {
      verb: isCreated ? "create" : verb,
      edits: Array.from({ length: count }, () => randomEdit(schema, base, random, startsAt)),
      ...(subresource && { subresource }),
      ...(random.chance(0.5) && {
        manager: random.pick(
          verb === "apply" ? ["other", "kubectl"] : ["other", CLIENT_SIDE_APPLY],
        ),
      }),
      ...(verb === "apply" && random.chance(0.4) && { force: true }),
      ...((target.isCreateOnly || random.chance(0.1)) && { dryRun: true }),
      ...((isCreated || verb === "create" || verb === "update") &&
        random.chance(0.25) && { isProtobuf: true }),
    };
  };
  if (target.isCreateOnly)
    return {
      kind,
      sample,
      watch: false,
      steps: Array.from({ length: STEPS }, () => step("create")),
    };
  const later = (): Step =>
    random.chance(0.2)
      ? step(random.pick(others))
      : step(
          random.pick(writes),
          usable.length > 0 && random.chance(0.35) ? random.pick(usable) : "",
        );
  // The second create takes over where the first is refused.
  const first: Step[] = [
    step(random.pick(["create", "create", "apply"] as const)),
    { verb: "create", edits: [] },
  ];
  const watch = !target.hasStatusController && random.chance(0.3);
  // A Scale does not show what a write did to its object.
  const checked = (one: Step): Step[] =>
    one.subresource === "scale" ? [one, { verb: "get", edits: [] }] : [one];
  return {
    kind,
    sample,
    watch,
    steps: [...first, ...Array.from({ length: STEPS }, later).flatMap(checked)],
  };
}

const valueAt = (object: JsonObject, path: Edit["path"]): Json | undefined =>
  path.reduce<Json | undefined>((at, name) => (at as JsonObject | undefined)?.[name], object);

/**
 * Up to the first list, which a merge patch replaces, or else to the first field that the object
 * lacks.
 */
function patchedPart(object: JsonObject, { path }: Edit): Edit["path"] {
  const end = path.findIndex(
    (_, i) =>
      typeof path[i + 1] === "number" || valueAt(object, path.slice(0, i + 1)) === undefined,
  );
  return end < 0 ? path : path.slice(0, end + 1);
}

function withLastApplied(object: JsonObject, configuration: JsonObject): JsonObject {
  const path = ["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"];
  return edited(object, [{ path, value: `${stringifyExact(configuration)}\n` }]);
}

/**
 * The body as a Go client would send it. A custom resource stays JSON, and so does a body with a
 * value that its field cannot hold.
 */
function asProtobuf(body: JsonObject): Pick<RawRequest, "body" | "type"> {
  const schema = builtinSchema(body as { apiVersion: string; kind: string });
  try {
    return schema
      ? { type: types.protobuf, body: encodeProtobuf(schema, decodeJson(schema, body).object) }
      : { body };
  } catch (error) {
    if (error instanceof DecodeError) return { body };
    throw error;
  }
}

/** @param current the object as this server last returned it */
export function requestOf(
  script: Script,
  step: Step,
  name: string,
  current: JsonObject | undefined,
): RawRequest {
  const { verb, edits, subresource = "", manager = "first", force, dryRun } = step;
  const sample = sampleOf(script, subresource, name);
  const query = new URLSearchParams({
    fieldManager: manager,
    ...(force && { force: "true" }),
    ...(dryRun && { dryRun: "All" }),
  });
  const collection = targetOf(script.kind).path;
  const object = `${collection}/${name}`;
  const path = `${object}${subresource && `/${subresource}`}?${query}`;
  const configuration = edited(sample, edits);
  const annotated = (body: JsonObject): JsonObject =>
    manager === CLIENT_SIDE_APPLY ? withLastApplied(body, configuration) : body;
  const parts = edits.map((edit): Edit => {
    const part = patchedPart(sample, edit);
    return { path: part, value: valueAt(edited(sample, [edit]), part) };
  });
  const { body: otherKind, sample: extra = {} } = subresources[subresource]!;
  const encoded = (body: JsonObject) => (step.isProtobuf ? asProtobuf(body) : { body });
  switch (verb) {
    case "create":
      return {
        method: "POST",
        path: subresource ? path : `${collection}?${query}`,
        ...encoded(annotated(configuration)),
      };
    case "update":
      return {
        method: "PUT",
        path,
        ...encoded(
          current && !otherKind
            ? edited(applyMergePatch(current, extra) as JsonObject, edits)
            : configuration,
        ),
      };
    case "apply":
      return { method: "PATCH", path, type: types.apply, body: configuration };
    case "merge":
    case "strategic":
      return {
        method: "PATCH",
        path,
        type: types[verb],
        body: annotated(edited(extra, parts, null)),
      };
    case "jsonPatch": {
      // An operation may lack its value.
      const body = parts.map(({ path, value }, i) => ({
        op: value === undefined ? ["remove", "replace", "add"][i % 3] : "add",
        path: `/${path.join("/")}`,
        value,
      }));
      return { method: "PATCH", path, type: types.jsonPatch, body };
    }
    case "get":
      return { method: "GET", path: object };
    case "table":
      return {
        method: "GET",
        path: `${object}?includeObject=None`,
        headers: { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" },
      };
    case "delete":
      return { method: "DELETE", path: `${object}${dryRun ? "?dryRun=All" : ""}` };
  }
}

/** Scripts that are smaller by one step, one option, one edit, or one member of an edit's value. */
export function* smallerScripts(script: Script): Generator<Script> {
  const { steps } = script;
  // Most differences need only the last step, on a plain object.
  if (steps.length > 1 && targetOf(script.kind).isCreateOnly)
    yield { ...script, steps: steps.slice(-1) };
  else if (steps.length > 2)
    yield { ...script, steps: [{ verb: "create", edits: [] }, steps.at(-1)!] };
  if (steps.length > 3) yield { ...script, steps: [...steps.slice(0, 2), steps.at(-1)!] };
  for (const i of [...steps.keys()].slice(0, script.watch ? undefined : -1).reverse())
    yield { ...script, steps: steps.toSpliced(i, 1) };
  for (const [i, step] of steps.entries()) {
    const changed = (change: Partial<Step>): Script => ({
      ...script,
      steps: steps.with(i, { ...step, ...change }),
    });
    if (step.isProtobuf) yield changed({ isProtobuf: undefined });
    if (step.manager) yield changed({ manager: undefined });
    for (const [j, edit] of step.edits.entries()) {
      yield changed({ edits: step.edits.toSpliced(j, 1) });
      for (const value of smallerValues(edit.value))
        yield changed({ edits: step.edits.with(j, { ...edit, value }) });
    }
  }
}

function* smallerValues(value: Json | undefined): Generator<Json> {
  if (typeof value !== "object" || value === null) return;
  const entries = Object.entries(value);
  const from = (list: [string, Json][]): Json =>
    Array.isArray(value) ? list.map(([, member]) => member) : Object.fromEntries(list);
  for (const i of entries.keys()) yield from(entries.toSpliced(i, 1));
  for (const [i, [name, member]] of entries.entries())
    for (const smaller of smallerValues(member)) yield from(entries.with(i, [name, smaller]));
}

export const describeEdit = ({ path, value }: Edit): string =>
  `${path.join(".")}${value === undefined ? " removed" : `=${stringifyExact(value)}`}`;

/** One line for each step. */
export function describeScript({ steps }: Script): string[] {
  return steps.map(({ verb, subresource, manager, force, dryRun, isProtobuf, edits }) => {
    const options = [
      subresource && `/${subresource}`,
      manager && `as ${manager}`,
      force && "forced",
      dryRun && "dry run",
      isProtobuf && "in protobuf",
    ];
    return [verb, ...options, ...edits.map(describeEdit)].filter(Boolean).join(" ");
  });
}
