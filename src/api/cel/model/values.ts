// CEL's runtime values. An int is a bigint and a double is a number. Strings, booleans, null and
// bytes use JavaScript's types.

import { Buffer } from "../../../platform/buffer.ts";
import {
  boolType,
  bytesType,
  doubleType,
  durationType,
  dynType,
  intType,
  list,
  map,
  nullType,
  optional,
  stringType,
  type Type,
  timestampType,
  typeType,
  uintType,
} from "./types.ts";

/** A value of a type that a CEL library defines, such as a quantity. */
export abstract class Opaque {
  abstract readonly type: Type;
  abstract equals(other: Opaque): boolean;
}

export class Uint {
  readonly value: bigint;
  constructor(value: bigint) {
    this.value = value;
  }
}

export class Duration {
  readonly nanos: bigint;
  constructor(nanos: bigint) {
    this.nanos = nanos;
  }
}

export class Timestamp {
  /** Nanoseconds since the epoch. */
  readonly nanos: bigint;
  /** The UTC offset in minutes, which is kept for formatting. */
  readonly offset: number;
  constructor(nanos: bigint, offset = 0) {
    this.nanos = nanos;
    this.offset = offset;
  }
}

export class Optional {
  readonly value: Value | undefined;
  constructor(value?: Value) {
    this.value = value;
  }
}

/** A type as a value: type(1) == int. */
export class TypeValue {
  readonly type: Type;
  constructor(of: Type) {
    this.type = of;
  }
}

/**
 * The key of an element in a list of type set or map. For such lists, equality ignores order and
 * "+" merges.
 */
export type ListKeyFunction = (element: Value) => string;

export class List {
  readonly keyOf: ListKeyFunction | undefined;
  #items: Value[] | (() => Value[]);
  constructor(items: Value[] | (() => Value[]), keyOf?: ListKeyFunction) {
    this.#items = items;
    this.keyOf = keyOf;
  }
  /** Converted on first access. */
  get items(): Value[] {
    if (typeof this.#items === "function") this.#items = this.#items();
    return this.#items;
  }
}

export interface MapValue {
  readonly isMap: true;
  readonly size: number;
  get(key: Value): Value | undefined;
  /** Whether the key is present, for maps whose `get` has a default value. */
  has?(key: Value): boolean;
  keys(): Value[];
  /** Whether the fields that expressions cannot access are equal too. */
  hiddenFieldsEqual?(other: MapValue): boolean;
}

export type Value =
  | null
  | boolean
  | bigint
  | number
  | string
  | Uint8Array
  | Uint
  | Duration
  | Timestamp
  | Optional
  | TypeValue
  | List
  | MapValue
  | Opaque;

export const isMap = (v: Value): v is MapValue =>
  typeof v === "object" && v !== null && "isMap" in v;

/** An evaluation error, with upstream's message. */
export class CelError extends Error {
  override name = "CelError";
}

export const noSuchOverload = (): CelError => new CelError("no such overload");

const INT_MIN = -(2n ** 63n);
const INT_MAX = 2n ** 63n - 1n;
export function int(value: bigint): bigint {
  if (value < INT_MIN || value > INT_MAX) throw new CelError("integer overflow");
  return value;
}
export function uint(value: bigint): Uint {
  if (value < 0n || value >= 2n ** 64n) throw new CelError("unsigned integer overflow");
  return new Uint(value);
}

/**
 * Equal numbers of different types have the same key. As upstream, a list, a map or an object is
 * found only by its identity.
 */
function mapKey(key: Value): Value {
  if (typeof key === "string") return `s${key}`;
  if (typeof key === "boolean") return `b${key}`;
  if (typeof key === "bigint") return `n${key}`;
  if (key instanceof Uint) return `n${key.value}`;
  if (typeof key === "number" && Number.isInteger(key)) return `n${BigInt(key)}`;
  if (key instanceof Duration) return `d${key.nanos}`;
  if (key instanceof Timestamp) return `t${key.nanos}`;
  if (key instanceof Uint8Array) throw new CelError("unsupported key type: bytes");
  return key;
}

/** A map or an object that an expression constructed. */
export class MutableMap implements MapValue {
  readonly isMap = true;
  readonly #entries = new Map<Value, readonly [Value, Value]>();
  /** The type of an object literal, as in Object.spec{…}. */
  readonly typeName: string | undefined;

  constructor(typeName?: string) {
    this.typeName = typeName;
  }
  get size(): number {
    return this.#entries.size;
  }
  get(key: Value): Value | undefined {
    return this.#entries.get(mapKey(key))?.[1];
  }
  has(key: Value): boolean {
    return this.#entries.has(mapKey(key));
  }
  keys(): Value[] {
    return [...this.#entries.values()].map(([key]) => key);
  }
  /** Throws on a duplicate key. */
  add(key: Value, value: Value): this {
    if (this.has(key)) throw new CelError(`insert failed: key ${formatValue(key)} already exists`);
    return this.set(key, value);
  }
  set(key: Value, value: Value): this {
    this.#entries.set(mapKey(key), [key, value]);
    return this;
  }
}

export function runtimeType(v: Value): Type {
  switch (typeof v) {
    case "boolean":
      return boolType;
    case "bigint":
      return intType;
    case "number":
      return doubleType;
    case "string":
      return stringType;
  }
  if (v === null) return nullType;
  if (v instanceof Uint8Array) return bytesType;
  if (v instanceof Uint) return uintType;
  if (v instanceof Duration) return durationType;
  if (v instanceof Timestamp) return timestampType;
  if (v instanceof Optional) return optional(dynType);
  if (v instanceof TypeValue) return typeType;
  if (v instanceof List) return list(dynType);
  if (v instanceof Opaque) return v.type;
  return map(dynType, dynType);
}

/** The result of size(), on which costs depend; 1 for values without a size. */
export function sizeOf(v: Value): number {
  if (typeof v === "string") return runeCount(v);
  if (v instanceof Uint8Array) return v.length;
  if (v instanceof List) return v.items.length;
  if (v instanceof Optional) return v.value === undefined ? 1 : sizeOf(v.value);
  if (isMap(v)) return v.size;
  return 1;
}

/** Counts code points, as Go's utf8.RuneCountInString does. */
export function runeCount(text: string): number {
  let count = text.length;
  for (let i = 0; i < text.length - 1; i++) {
    if ((text.charCodeAt(i) & 0xfc00) === 0xd800 && (text.charCodeAt(i + 1) & 0xfc00) === 0xdc00) {
      count--;
      i++;
    }
  }
  return count;
}

const numeric = (v: Value): bigint | number | undefined =>
  typeof v === "bigint" || typeof v === "number" ? v : v instanceof Uint ? v.value : undefined;

/** An integer that is compared with a double is converted to one, as in cel-go. */
function compareNumbers(a: bigint | number, b: bigint | number): number | undefined {
  const [x, y] = typeof a === typeof b ? [a, b] : [Number(a), Number(b)];
  return x < y ? -1 : x > y ? 1 : x <= y ? 0 : undefined;
}

export function equal(a: Value, b: Value): boolean {
  if (a === b) return true;
  const [x, y] = [numeric(a), numeric(b)];
  // Numbers of different types are equal when their values are: 1 == 1.0.
  if (x !== undefined && y !== undefined) return compareNumbers(x, y) === 0;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (a instanceof List) return b instanceof List && equalLists(a, b);
  if (a instanceof Uint8Array) return b instanceof Uint8Array && Buffer.compare(a, b) === 0;
  if (a instanceof Duration) return b instanceof Duration && a.nanos === b.nanos;
  if (a instanceof Timestamp) return b instanceof Timestamp && a.nanos === b.nanos;
  if (a instanceof TypeValue) return b instanceof TypeValue && a.type.name === b.type.name;
  if (a instanceof Optional)
    return (
      b instanceof Optional &&
      (a.value === undefined || b.value === undefined
        ? a.value === b.value
        : equal(a.value, b.value))
    );
  if (a instanceof Opaque) return b instanceof Opaque && a.type.name === b.type.name && a.equals(b);
  if (!isMap(a) || !isMap(b) || a.size !== b.size) return false;
  const same = a.keys().every((key) => {
    const [left, right] = [a.get(key), b.get(key)];
    return left === undefined || right === undefined ? left === right : equal(left, right);
  });
  return same && (a.hiddenFieldsEqual?.(b) ?? true);
}

function equalLists(a: List, b: List): boolean {
  if (a.items.length !== b.items.length) return false;
  // As upstream, only the left operand's list type decides whether order matters.
  const { keyOf } = a;
  if (!keyOf) return a.items.every((v, i) => equal(v, b.items[i]!));
  const others = new Map(a.items.map((v) => [keyOf(v), v]));
  if (new Set(b.items.map(keyOf)).size !== others.size) return false;
  return b.items.every((v) => {
    const other = others.get(keyOf(v));
    return other !== undefined && equal(other, v);
  });
}

/**
 * Concatenates two lists. In a list of type set or map, elements of `b` replace those with the same
 * key.
 */
export function concat(a: List, b: List): List {
  if (!a.keyOf) return new List([...a.items, ...b.items]);
  const merged = new Map(a.items.map((v) => [a.keyOf!(v), v]));
  for (const v of b.items) merged.set(a.keyOf(v), v);
  return new List([...merged.values()], a.keyOf);
}

/** Negative, 0 or positive; undefined if either value is NaN. */
export function compare(a: Value, b: Value): number | undefined {
  const [x, y] = [numeric(a), numeric(b)];
  if (x !== undefined && y !== undefined) return compareNumbers(x, y);
  if (typeof a === "string" && typeof b === "string")
    return Buffer.compare(Buffer.from(a), Buffer.from(b));
  if (typeof a === "boolean" && typeof b === "boolean") return Number(a) - Number(b);
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b);
  if (
    (a instanceof Duration && b instanceof Duration) ||
    (a instanceof Timestamp && b instanceof Timestamp)
  )
    return a.nanos < b.nanos ? -1 : a.nanos > b.nanos ? 1 : 0;
  throw noSuchOverload();
}

/** Formats a value for error messages. */
export function formatValue(v: Value): string {
  if (v instanceof Uint) return String(v.value);
  if (typeof v === "object" && v !== null) return runtimeType(v).name;
  return String(v);
}
