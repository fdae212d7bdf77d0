// Finds the immutable fields by validating updates that change one field each.
import { deepEqual } from "../../src/api/equal.ts";
import type { FeatureGates } from "../../src/api/features/gates.ts";
import type { Kind } from "../../src/api/kinds/model/kind.ts";
import type { KubeObject } from "../../src/api/object.ts";
import type { MessageSchema } from "../../src/api/schema.ts";
import { validate } from "../../src/api/validation/mod.ts";
import {
  gatesFor,
  isObject,
  isSwitch,
  keyOf,
  objectWith,
  type Path,
  type Setting,
  sample,
  settingsAt,
} from "./samples.ts";

/** Whether validation refused every change that was tried, or only some. */
export type Immutability = "always" | "sometimes";

const REFUSAL = /immutable|(may not|cannot) (be )?change|updates to .* forbidden/i;
/** Deep enough for the fields of a pod's containers. */
const MAX_DEPTH = 3;

function objectFor(kind: Kind, settings: readonly Setting[], gates: FeatureGates): KubeObject {
  const object = objectWith(kind, settings);
  object.metadata = { name: "sample", resourceVersion: "1" };
  kind.defaults?.(object, gates);
  return object as unknown as KubeObject;
}

/** Whether an update is refused as a change. Undefined if defaulting leaves no change. */
function isRefused(
  kind: Kind,
  path: Path,
  [from, to]: readonly [unknown, unknown],
  gates: FeatureGates,
  state: readonly Setting[],
): boolean | undefined {
  const old = objectFor(kind, [...state, [path, from]], gates);
  const next = objectFor(kind, [...state, [path, to]], gates);
  if (deepEqual(old, next)) return undefined;
  return validate(kind, next, old, "", gates).some(({ message }) => REFUSAL.test(message));
}

/** States in which other rules may apply, such as a suspended Job or a bound PVC. */
function statesOf(kind: Kind): Setting[] {
  const parts = kind.schema.jsonFields.filter(({ json }) => json === "spec" || json === "status");
  const settings = [
    ...settingsAt(kind.schema, []),
    ...parts.flatMap((part) => settingsAt(part.message!, [part])),
  ];
  return settings.filter(([to]) => isSwitch(to.at(-1)!) || to.at(-1)!.json === "schedulingGates");
}

/** The outcomes of updates to a field. Empty if no version refuses to replace its value. */
function* outcomesOf(
  kind: Kind,
  path: Path,
  states: readonly Setting[],
): Generator<boolean | undefined> {
  const field = path.at(-1)!;
  const first = sample(field, 0, 2);
  const replace = [first, sample(field, 1, 2)] as const;
  const add = [undefined, first] as const;
  const versions = gatesFor(kind, path);
  const replaced = versions.map((gates) => isRefused(kind, path, replace, gates, []));
  if (!replaced.includes(true)) return;
  yield* replaced;
  const newest = versions.at(-1)!;
  yield isRefused(kind, path, add, newest, []);
  yield isRefused(kind, path, [first, undefined], newest, []);
  for (const state of states) {
    if (path.includes(state[0].at(-1)!)) continue;
    yield isRefused(kind, path, replace, newest, [state]);
    yield isRefused(kind, path, add, newest, [state]);
  }
}

interface Finding {
  readonly key: string;
  readonly immutability: Immutability | undefined;
  readonly children: readonly Finding[];
}

function examine(
  kind: Kind,
  message: MessageSchema,
  parent: Path,
  states: readonly Setting[],
): Finding[] {
  const fields = message.jsonFields.filter(
    ({ json }) => parent.length > 0 || (json !== "metadata" && json !== "status"),
  );
  return fields.map((field) => {
    const path = [...parent, field];
    const key = keyOf(message, field);
    if (kind.immutable.includes(path.map(({ json }) => json).join(".")))
      return { key, immutability: "always", children: [] };
    const outcomes = new Set(outcomesOf(kind, path, states));
    const isRestricted = outcomes.has(true);
    const descends = isObject(field) && path.length < MAX_DEPTH && (isRestricted || !parent.length);
    const children = descends ? examine(kind, field.message!, path, states) : [];
    if (!isRestricted) return { key, immutability: undefined, children };
    const isAlways = !outcomes.has(false) && children.every((c) => c.immutability === "always");
    // The fields of an immutable message need no sentence each.
    if (isAlways) return { key, immutability: "always", children: [] };
    // The fields of a spec speak for themselves.
    return { key, immutability: field.json === "spec" ? undefined : "sometimes", children };
  });
}

const flatten = (findings: readonly Finding[]): Finding[] =>
  findings.flatMap((finding) => [finding, ...flatten(finding.children)]);

/** The fields of a kind whose updates are restricted, by the key of their description. */
export function findImmutable(kind: Kind): Map<string, Immutability> {
  const found = new Map<string, Immutability>();
  if (!kind.verbs.includes("update")) return found;
  const findings = flatten(examine(kind, kind.schema, [], statesOf(kind)));
  for (const [key, places] of Map.groupBy(findings, (finding) => finding.key)) {
    if (places.every(({ immutability }) => immutability === "always")) found.set(key, "always");
    else if (places.some(({ immutability }) => immutability)) found.set(key, "sometimes");
  }
  return found;
}
