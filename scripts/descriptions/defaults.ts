// Finds the defaults of fields by running each kind's `defaults` on objects that leave them out.
import type { FeatureGates } from "../../src/api/features/gates.ts";
import type { Kind } from "../../src/api/kinds/model/kind.ts";
import type { FieldSchema } from "../../src/api/schema.ts";
import { existsIn } from "../../src/api/version.ts";
import {
  gatesFor,
  isObject,
  isSwitch,
  keyOf,
  messageAt,
  objectWith,
  type Path,
  type Place,
  placesIn,
  SAMPLE_PATTERN,
  type Setting,
  settingsAt,
} from "./samples.ts";

export interface Default {
  /** The values that were seen, as JSON, apart from those that come from other fields. */
  readonly values: readonly string[];
  /** The field gets the same value in every kind and version, whatever the other fields are. */
  readonly isConstant: boolean;
}

/** The outcome of a probe in which the field stayed unset. */
const UNSET = "";
/** The outcome of a probe whose value comes from another field or from the clock. */
const DERIVED = "derived";
/** Pairs of fields are tried down to a container's ports: deeper ones would take too long. */
const MAX_PAIR_DEPTH = 3;

/** Settings of one field each in the messages that enclose a place. */
function outerSettings(kind: Kind, path: Path): Setting[] {
  return path.flatMap((next, i) => {
    const message = path[i - 1]?.message ?? kind.schema;
    return settingsAt(message, path.slice(0, i)).filter(([to]) => to.at(-1) !== next);
  });
}

const isGatedOff = (field: FieldSchema, gates: FeatureGates): boolean =>
  !existsIn(gates.version, field) || (!!field.featureGate && !gates.allEnabled(field.featureGate));

function outcomeOf(field: FieldSchema, before: unknown, after: unknown): string {
  if (after === undefined || after === before) return UNSET;
  // Without a pointer, a zero value means unset, and a message has only its fields' defaults.
  if (!field.pointer && (!after || (isObject(field) && !field.list))) return UNSET;
  const json = JSON.stringify(after);
  // Validation rejects the empty list that stands in for a required one.
  if (field.required && json === "[]") return UNSET;
  return SAMPLE_PATTERN.test(json) || field.message?.json === "TIME" ? DERIVED : json;
}

/** What one run of the defaults makes of each field of a place that `settings` leave unset. */
function probe(
  kind: Kind,
  { path, message }: Place,
  gates: FeatureGates,
  settings: readonly Setting[],
): Map<FieldSchema, string> {
  const outcomes = new Map<FieldSchema, string>();
  const first = message.jsonFields[0];
  if (!first || path.some((field) => isGatedOff(field, gates))) return outcomes;
  const object = objectWith(kind, [[[...path, first], undefined], ...settings]);
  const before = { ...messageAt(object, path) };
  kind.defaults?.(object, gates);
  const after = messageAt(object, path);
  if (!after) return outcomes;
  for (const field of message.jsonFields) {
    if (settings.some(([to]) => to[path.length] === field)) continue;
    const outcome = outcomeOf(field, before[field.json], after[field.json]);
    if (outcome !== UNSET || !isGatedOff(field, gates)) outcomes.set(field, outcome);
  }
  return outcomes;
}

/** Probes a place in each version, then with each other field set, then with pairs of them. */
function* probesOf(kind: Kind, place: Place): Generator<Map<FieldSchema, string>> {
  const { path, message } = place;
  const versions = gatesFor(kind, path);
  const plain = versions.map((gates) => probe(kind, place, gates, []));
  yield* plain;
  const newest = versions.at(-1);
  if (!kind.defaults || !newest) return;
  const own = settingsAt(message, path);
  const varied = own.map((setting) => probe(kind, place, newest, [setting]));
  yield* varied;
  const hasDefault = [...plain, ...varied].some((outcomes) =>
    outcomes.values().some((outcome) => outcome !== UNSET),
  );
  const isShallow = path.length <= MAX_PAIR_DEPTH;
  if (!hasDefault && !isShallow) return;
  const outer = outerSettings(kind, path);
  for (const setting of outer) yield probe(kind, place, newest, [setting]);
  if (!isShallow) return;
  // A status can depend on the spec, which does not enclose it.
  const spec = path[0]?.json === "status" ? kind.schema.byJsonName.get("spec") : undefined;
  const inSpec = spec ? settingsAt(spec.message!, [spec]) : [];
  const switches = [...own, ...outer, ...inSpec].filter(([to]) => isSwitch(to.at(-1)!));
  const inputs = own.filter(([to]) => !isSwitch(to.at(-1)!) && !isObject(to.at(-1)!));
  for (const setting of switches)
    for (const input of inputs) yield probe(kind, place, newest, [setting, input]);
}

/** The defaulted fields of these kinds, by the key of their description. */
export function findDefaults(kinds: readonly Kind[]): Map<string, Default> {
  const seen = new Map<string, Set<string>>();
  for (const kind of kinds)
    for (const place of placesIn(kind.schema, [])) {
      const sets = new Map<FieldSchema, Set<string>>();
      for (const field of place.message.jsonFields) {
        const key = keyOf(place.message, field);
        const set = seen.getOrInsertComputed(key, () => new Set());
        sets.set(field, set);
      }
      for (const outcomes of probesOf(kind, place))
        for (const [field, outcome] of outcomes) sets.get(field)!.add(outcome);
    }
  const defaults = new Map<string, Default>();
  for (const [key, outcomes] of seen) {
    const values = [...outcomes].filter((outcome) => outcome !== UNSET && outcome !== DERIVED);
    if (values.length > 0 || outcomes.has(DERIVED))
      defaults.set(key, { values, isConstant: values.length === 1 && outcomes.size === 1 });
  }
  return defaults;
}
