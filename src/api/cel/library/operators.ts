// CEL's operators, and the internal functions that macros expand to.

import { Buffer } from "../../../platform/buffer.ts";
import {
  add,
  type CallArguments,
  cost,
  type Estimate,
  exactRange,
  type Functions,
  globalOverload,
  type Overload,
  STRING_COST_FACTOR,
  scale,
  unitCost,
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
  stringType,
  type Type,
  timestampType,
  typeParam,
  uintType,
} from "../model/types.ts";
import {
  CelError,
  compare,
  concat,
  Duration,
  equal,
  formatValue,
  int,
  isMap,
  List,
  type MapValue,
  type MutableMap,
  Optional,
  runtimeType,
  sizeOf,
  type Timestamp,
  Uint,
  uint,
  type Value,
} from "../model/values.ts";
import { addTime } from "./time.ts";

const typeA = typeParam("A");
const typeB = typeParam("B");

/** Estimates a comparison, which reads both operands up to the end of the shorter one. */
function estimateComparison(s: CallArguments): Estimate {
  const max = Math.min(s.sizeOf(0).max, s.sizeOf(1).max);
  return { cost: scale({ min: max > 0 ? 1 : 0, max }, STRING_COST_FACTOR) };
}
const comparisonCost = cost(estimateComparison, (args) =>
  Math.ceil(Math.min(sizeOf(args[0]!), sizeOf(args[1]!)) * STRING_COST_FACTOR),
);
const concatCost = cost((s) => {
  const size = add(s.sizeOf(0), s.sizeOf(1));
  return { cost: scale(size, STRING_COST_FACTOR), size };
});

const ordered: readonly Type[] = [
  boolType,
  intType,
  uintType,
  doubleType,
  stringType,
  bytesType,
  timestampType,
  durationType,
];
const numbers: readonly Type[] = [intType, uintType, doubleType];

function orderingOverloads(
  name: string,
  predicate: (result: number) => boolean,
): readonly Overload[] {
  const call = (a: Value, b: Value) => {
    const result = compare(a, b);
    if (result === undefined) throw new CelError("NaN values cannot be ordered");
    return predicate(result);
  };
  const same = ordered.map((t) =>
    globalOverload(
      `${name}_${t.kind}`,
      [t, t],
      boolType,
      call,
      t === stringType || t === bytesType ? comparisonCost : unitCost,
    ),
  );
  const mixed = numbers.flatMap((a) =>
    numbers
      .filter((b) => b !== a)
      .map((b) => globalOverload(`${name}_${a.kind}_${b.kind}`, [a, b], boolType, call)),
  );
  return [...same, ...mixed];
}

function arithmetic(
  name: string,
  ints: (a: bigint, b: bigint) => bigint,
  doubles?: (a: number, b: number) => number,
): readonly Overload[] {
  return [
    globalOverload(`${name}_int64`, [intType, intType], intType, (a: bigint, b: bigint) =>
      int(ints(a, b)),
    ),
    globalOverload(`${name}_uint64`, [uintType, uintType], uintType, (a: Uint, b: Uint) =>
      uint(ints(a.value, b.value)),
    ),
    ...(doubles
      ? [globalOverload(`${name}_double`, [doubleType, doubleType], doubleType, doubles)]
      : []),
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
      index instanceof Uint
        ? Number(index.value)
        : typeof index === "bigint" || typeof index === "number"
          ? Number(index)
          : undefined;
    if (at === undefined || !Number.isInteger(at))
      throw new CelError(`unsupported index value ${formatValue(index)} in list`);
    return container.items[at];
  }
  if (!isMap(container)) return undefined;
  if (typeof index === "object" && !(index instanceof Uint))
    throw new CelError(`invalid qualifier type: ${runtimeType(index).name}`);
  return container.get(index);
}

export function index(container: Value, at: Value): Value {
  if (container instanceof Optional)
    return container.value === undefined ? container : optionalIndex(container.value, at);
  const found = elementOf(container, at);
  if (found !== undefined) return found;
  throw new CelError(
    container instanceof List
      ? `index out of bounds: ${formatValue(at)}`
      : `no such key: ${formatValue(at)}`,
  );
}

export function optionalIndex(container: Value, at: Value): Optional {
  if (container instanceof Optional)
    return container.value === undefined ? container : optionalIndex(container.value, at);
  return new Optional(elementOf(container, at));
}

function insert(into: MutableMap, entry: MapValue): Value {
  for (const key of entry.keys()) into.add(key, entry.get(key)!);
  return into;
}

const includes = (value: Value, within: List) => within.items.some((item) => equal(item, value));

export const operators: Functions = {
  "_==_": [globalOverload("equals", [typeA, typeA], boolType, equal, comparisonCost)],
  "_!=_": [
    globalOverload(
      "not_equals",
      [typeA, typeA],
      boolType,
      (a: Value, b: Value) => !equal(a, b),
      comparisonCost,
    ),
  ],
  "_<_": orderingOverloads("less", (r) => r < 0),
  "_<=_": orderingOverloads("less_equals", (r) => r <= 0),
  "_>_": orderingOverloads("greater", (r) => r > 0),
  "_>=_": orderingOverloads("greater_equals", (r) => r >= 0),
  "_+_": [
    ...arithmetic(
      "add",
      (a, b) => a + b,
      (a, b) => a + b,
    ),
    globalOverload(
      "add_string",
      [stringType, stringType],
      stringType,
      (a: string, b: string) => a + b,
      concatCost,
    ),
    globalOverload(
      "add_bytes",
      [bytesType, bytesType],
      bytesType,
      (a: Uint8Array, b: Uint8Array) => new Uint8Array(Buffer.concat([a, b])),
      concatCost,
    ),
    globalOverload(
      "add_list",
      [list(typeA), list(typeA)],
      list(typeA),
      concat,
      cost((s) => ({ cost: exactRange(1), size: add(s.sizeOf(0), s.sizeOf(1)) })),
    ),
    globalOverload(
      "add_duration_duration",
      [durationType, durationType],
      durationType,
      (a: Duration, b: Duration) => new Duration(int(a.nanos + b.nanos)),
    ),
    globalOverload(
      "add_duration_timestamp",
      [durationType, timestampType],
      timestampType,
      (a: Duration, b: Timestamp) => addTime(b, a.nanos),
    ),
    globalOverload(
      "add_timestamp_duration",
      [timestampType, durationType],
      timestampType,
      (a: Timestamp, b: Duration) => addTime(a, b.nanos),
    ),
  ],
  "_-_": [
    ...arithmetic(
      "subtract",
      (a, b) => a - b,
      (a, b) => a - b,
    ),
    globalOverload(
      "subtract_duration_duration",
      [durationType, durationType],
      durationType,
      (a: Duration, b: Duration) => new Duration(int(a.nanos - b.nanos)),
    ),
    globalOverload(
      "subtract_timestamp_duration",
      [timestampType, durationType],
      timestampType,
      (a: Timestamp, b: Duration) => addTime(a, -b.nanos),
    ),
    globalOverload(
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
    globalOverload("negate_int64", [intType], intType, (a: bigint) => int(-a)),
    globalOverload("negate_double", [doubleType], doubleType, (a: number) => -a),
  ],
  "!_": [globalOverload("logical_not", [boolType], boolType, (a: boolean) => !a)],
  "@in": [
    globalOverload(
      "in_list",
      [typeA, list(typeA)],
      boolType,
      includes,
      cost((s) => ({ cost: s.sizeOf(1) })),
    ),
    globalOverload(
      "in_map",
      [typeA, map(typeA, typeB)],
      boolType,
      (key: Value, within: MapValue) =>
        within.has ? within.has(key) : within.get(key) !== undefined,
    ),
  ],
  "_[_]": [
    globalOverload("index_list", [list(typeA), intType], typeA, index),
    globalOverload("index_map", [map(typeA, typeB), typeA], typeB, index),
    globalOverload(
      "optional_list_index_int",
      [optional(list(typeA)), intType],
      optional(typeA),
      index,
    ),
    globalOverload(
      "optional_map_index_value",
      [optional(map(typeA, typeB)), typeA],
      optional(typeB),
      index,
    ),
  ],
  "_[?_]": [
    globalOverload(
      "list_optindex_optional_int",
      [list(typeA), intType],
      optional(typeA),
      optionalIndex,
    ),
    globalOverload(
      "optional_list_optindex_optional_int",
      [optional(list(typeA)), intType],
      optional(typeA),
      optionalIndex,
    ),
    globalOverload(
      "map_optindex_optional_value",
      [map(typeA, typeB), typeA],
      optional(typeB),
      optionalIndex,
    ),
    globalOverload(
      "optional_map_optindex_optional_value",
      [optional(map(typeA, typeB)), typeA],
      optional(typeB),
      optionalIndex,
    ),
  ],
  "@not_strictly_false": [
    globalOverload("not_strictly_false", [boolType], boolType, (a: Value) => a !== false),
  ],
  "cel.@mapInsert": [
    globalOverload(
      "@mapInsert_map_map",
      [map(typeA, typeB), map(typeA, typeB)],
      map(typeA, typeB),
      insert,
    ),
    globalOverload(
      "@mapInsert_map_key_value",
      [map(typeA, typeB), typeA, typeB],
      map(typeA, typeB),
      (into: MutableMap, key: Value, value: Value) => into.add(key, value),
    ),
  ],
};
