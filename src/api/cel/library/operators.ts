// CEL's operators, and the internal functions that macros expand to.
import {
  add,
  cost,
  type Estimate,
  exactly,
  type Functions,
  global,
  type Overload,
  one,
  type Sizes,
  STRING_COST_FACTOR,
  scale,
} from "../model/functions.ts";
import {
  boolType,
  bytesType,
  doubleType,
  durationType,
  intType,
  list,
  map,
  optional,
  param,
  stringType,
  type Type,
  timestampType,
  uintType,
} from "../model/types.ts";
import {
  CelError,
  compare,
  concat,
  Duration,
  type Entries,
  equal,
  int,
  isMap,
  List,
  type MapValue,
  Optional,
  show,
  sizeOf,
  type Timestamp,
  Uint,
  uint,
  type Value,
} from "../model/values.ts";
import { addTime } from "./time.ts";

const typeA = param("A");
const typeB = param("B");

/** Estimates a comparison, which reads both operands up to the end of the shorter one. */
function estimateComparison(s: Sizes): Estimate {
  const max = Math.min(s.of(0).max, s.of(1).max);
  return { cost: scale({ min: max > 0 ? 1 : 0, max }, STRING_COST_FACTOR) };
}
const comparisonCost = cost(estimateComparison, (args) => Math.ceil(Math.min(sizeOf(args[0]!), sizeOf(args[1]!)) * STRING_COST_FACTOR));
const joinedCost = cost((s) => {
  const size = add(s.of(0), s.of(1));
  return { cost: scale(size, STRING_COST_FACTOR), size };
});

const ordered: readonly Type[] = [boolType, intType, uintType, doubleType, stringType, bytesType, timestampType, durationType];
const numbers: readonly Type[] = [intType, uintType, doubleType];

function order(name: string, holds: (result: number) => boolean): readonly Overload[] {
  const call = (a: Value, b: Value) => {
    const result = compare(a, b);
    if (result === undefined) throw new CelError("NaN values cannot be ordered");
    return holds(result);
  };
  const same = ordered.map((t) =>
    global(`${name}_${t.kind}`, [t, t], boolType, call, t === stringType || t === bytesType ? comparisonCost : one),
  );
  const mixed = numbers.flatMap((a) =>
    numbers.filter((b) => b !== a).map((b) => global(`${name}_${a.kind}_${b.kind}`, [a, b], boolType, call)),
  );
  return [...same, ...mixed];
}

function arithmetic(name: string, ints: (a: bigint, b: bigint) => bigint, doubles?: (a: number, b: number) => number): readonly Overload[] {
  return [
    global(`${name}_int64`, [intType, intType], intType, (a: bigint, b: bigint) => int(ints(a, b))),
    global(`${name}_uint64`, [uintType, uintType], uintType, (a: Uint, b: Uint) => uint(ints(a.value, b.value))),
    ...(doubles ? [global(`${name}_double`, [doubleType, doubleType], doubleType, doubles)] : []),
  ];
}

const nonZero = (what: string, f: (a: bigint, b: bigint) => bigint) => (a: bigint, b: bigint) => {
  if (b === 0n) throw new CelError(`${what} by zero`);
  return f(a, b);
};

/** The element at an index or key; undefined if it is absent. */
export function elementOf(container: Value, index: Value): Value | undefined {
  if (container instanceof List) {
    const at =
      index instanceof Uint ? Number(index.value) : typeof index === "bigint" || typeof index === "number" ? Number(index) : undefined;
    if (at === undefined || !Number.isInteger(at)) throw new CelError(`unsupported index value ${show(index)} in list`);
    return container.items[at];
  }
  return isMap(container) ? container.get(index) : undefined;
}

export function index(container: Value, at: Value): Value {
  if (container instanceof Optional) return container.value === undefined ? container : optionalIndex(container.value, at);
  const found = elementOf(container, at);
  if (found !== undefined) return found;
  throw new CelError(container instanceof List ? `index out of bounds: ${show(at)}` : `no such key: ${show(at)}`);
}

export function optionalIndex(container: Value, at: Value): Optional {
  if (container instanceof Optional) return container.value === undefined ? container : optionalIndex(container.value, at);
  return new Optional(elementOf(container, at));
}

function insert(into: Entries, entry: MapValue): Value {
  for (const key of entry.keys()) into.add(key, entry.get(key)!);
  return into;
}

const includes = (value: Value, within: List) => within.items.some((item) => equal(item, value));

export const operators: Functions = {
  "_==_": [global("equals", [typeA, typeA], boolType, equal, comparisonCost)],
  "_!=_": [global("not_equals", [typeA, typeA], boolType, (a: Value, b: Value) => !equal(a, b), comparisonCost)],
  "_<_": order("less", (r) => r < 0),
  "_<=_": order("less_equals", (r) => r <= 0),
  "_>_": order("greater", (r) => r > 0),
  "_>=_": order("greater_equals", (r) => r >= 0),
  "_+_": [
    ...arithmetic(
      "add",
      (a, b) => a + b,
      (a, b) => a + b,
    ),
    global("add_string", [stringType, stringType], stringType, (a: string, b: string) => a + b, joinedCost),
    global(
      "add_bytes",
      [bytesType, bytesType],
      bytesType,
      (a: Uint8Array, b: Uint8Array) => new Uint8Array(Buffer.concat([a, b])),
      joinedCost,
    ),
    global(
      "add_list",
      [list(typeA), list(typeA)],
      list(typeA),
      concat,
      cost((s) => ({ cost: exactly(1), size: add(s.of(0), s.of(1)) })),
    ),
    global(
      "add_duration_duration",
      [durationType, durationType],
      durationType,
      (a: Duration, b: Duration) => new Duration(int(a.nanos + b.nanos)),
    ),
    global("add_duration_timestamp", [durationType, timestampType], timestampType, (a: Duration, b: Timestamp) => addTime(b, a.nanos)),
    global("add_timestamp_duration", [timestampType, durationType], timestampType, (a: Timestamp, b: Duration) => addTime(a, b.nanos)),
  ],
  "_-_": [
    ...arithmetic(
      "subtract",
      (a, b) => a - b,
      (a, b) => a - b,
    ),
    global(
      "subtract_duration_duration",
      [durationType, durationType],
      durationType,
      (a: Duration, b: Duration) => new Duration(int(a.nanos - b.nanos)),
    ),
    global("subtract_timestamp_duration", [timestampType, durationType], timestampType, (a: Timestamp, b: Duration) =>
      addTime(a, -b.nanos),
    ),
    global(
      "subtract_timestamp_timestamp",
      [timestampType, timestampType],
      durationType,
      (a: Timestamp, b: Timestamp) => new Duration(int(a.nanos - b.nanos)),
    ),
  ],
  "_*_": arithmetic(
    "multiply",
    (a, b) => a * b,
    (a, b) => a * b,
  ),
  "_/_": arithmetic(
    "divide",
    nonZero("division", (a, b) => a / b),
    (a, b) => a / b,
  ),
  "_%_": arithmetic(
    "modulo",
    nonZero("modulus", (a, b) => a % b),
  ),
  "-_": [
    global("negate_int64", [intType], intType, (a: bigint) => int(-a)),
    global("negate_double", [doubleType], doubleType, (a: number) => -a),
  ],
  "!_": [global("logical_not", [boolType], boolType, (a: boolean) => !a)],
  "@in": [
    global(
      "in_list",
      [typeA, list(typeA)],
      boolType,
      includes,
      cost((s) => ({ cost: s.of(1) })),
    ),
    global("in_map", [typeA, map(typeA, typeB)], boolType, (key: Value, within: MapValue) =>
      within.has ? within.has(key) : within.get(key) !== undefined,
    ),
  ],
  "_[_]": [
    global("index_list", [list(typeA), intType], typeA, index),
    global("index_map", [map(typeA, typeB), typeA], typeB, index),
    global("optional_list_index_int", [optional(list(typeA)), intType], optional(typeA), index),
    global("optional_map_index_value", [optional(map(typeA, typeB)), typeA], optional(typeB), index),
  ],
  "_[?_]": [
    global("list_optindex_optional_int", [list(typeA), intType], optional(typeA), optionalIndex),
    global("optional_list_optindex_optional_int", [optional(list(typeA)), intType], optional(typeA), optionalIndex),
    global("map_optindex_optional_value", [map(typeA, typeB), typeA], optional(typeB), optionalIndex),
    global("optional_map_optindex_optional_value", [optional(map(typeA, typeB)), typeA], optional(typeB), optionalIndex),
  ],
  "@not_strictly_false": [global("not_strictly_false", [boolType], boolType, (a: Value) => a !== false)],
  "cel.@mapInsert": [
    global("@mapInsert_map_map", [map(typeA, typeB), map(typeA, typeB)], map(typeA, typeB), insert),
    global("@mapInsert_map_key_value", [map(typeA, typeB), typeA, typeB], map(typeA, typeB), (into: Entries, key: Value, value: Value) =>
      into.add(key, value),
    ),
  ],
};
