// Template functions: Go's built-ins, and the sprig functions that stages use.

import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import { createHash } from "../../platform/hash.ts";
import { randomUUID } from "../../platform/uuid.ts";
import { deepEqual } from "../equal.ts";

export type FuncMap = Readonly<Record<string, (...args: never[]) => unknown>>;

type Dict = Record<string, unknown>;

export const isTrue = (value: unknown): boolean => {
  if (value === null || value === undefined || value === false || value === 0 || value === "")
    return false;
  return (
    typeof value !== "object" ||
    (Array.isArray(value) ? value.length > 0 : Object.keys(value).length > 0)
  );
};

/** Formats a value as a Go template prints it, such as `[a b]` or `map[key:value]`. */
export function formatValue(value: unknown): string {
  if (value === null || value === undefined) return "<no value>";
  if (Array.isArray(value)) return `[${value.map(formatValue).join(" ")}]`;
  if (typeof value !== "object") return String(value);
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return `map[${entries.map(([key, inner]) => `${key}:${formatValue(inner)}`).join(" ")}]`;
}

/** Implements a subset of Go's printf verbs. */
function printf(format: string, ...args: unknown[]): string {
  return format.replace(
    /%([-+0]*)(\d*)(?:\.(\d+))?([vsdqtfx%])/g,
    (_, flags: string, width: string, precision: string | undefined, verb: string) => {
      if (verb === "%") return "%";
      const value = args.shift();
      let out = verb === "q" ? JSON.stringify(formatValue(value)) : formatValue(value);
      if (verb === "f")
        out = Number(value).toFixed(precision === undefined ? 6 : Number(precision));
      if (verb === "x")
        out =
          typeof value === "number"
            ? value.toString(16)
            : Buffer.from(formatValue(value)).toString("hex");
      return flags.includes("-")
        ? out.padEnd(Number(width))
        : out.padStart(Number(width), flags.includes("0") ? "0" : " ");
    },
  );
}

function index(input: unknown, ...keys: unknown[]): unknown {
  let value = input;
  for (const key of keys) {
    if (value === null || value === undefined) return undefined;
    if (Array.isArray(value) && (Number(key) < 0 || Number(key) >= value.length))
      throw new Error(`index out of range: ${formatValue(key)}`);
    value = (value as Dict)[key as string];
  }
  return value;
}

const less = (a: unknown, b: unknown) =>
  typeof a === "string" ? a < String(b) : Number(a) < Number(b);
const text = (value: unknown) => (value === null || value === undefined ? "" : formatValue(value));
const toInt = (value: unknown) => Math.trunc(Number(value)) || 0;
const total = (values: unknown[]) => values.reduce((sum: number, v) => sum + toInt(v), 0);
const indented = (spaces: number, input: unknown) => text(input).replace(/^/gm, " ".repeat(spaces));

const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

/** Returns an integer from `min` up to, but not including, `max`. */
function randomInt(min: number, max: number): number {
  if (!(min < max))
    throw new RangeError(`the maximum ${max} must be greater than the minimum ${min}`);
  return min + Math.floor(Math.random() * (max - min));
}

const random = (count: number, from: string) =>
  Array.from({ length: count }, () => from[randomInt(0, from.length)]).join("");

const go: FuncMap = {
  and: (...args: unknown[]) => args.find((a) => !isTrue(a)) ?? args.at(-1),
  or: (...args: unknown[]) => args.find(isTrue) ?? args.at(-1),
  not: (a: unknown) => !isTrue(a),
  len: (a: unknown) =>
    typeof a === "string" ? Buffer.byteLength(a) : Object.keys((a ?? {}) as object).length,
  index,
  slice: (a: string, from = 0, to?: number) => a.slice(from, to),
  eq: (a: unknown, ...others: unknown[]) => others.some((b) => deepEqual(a ?? null, b ?? null)),
  ne: (a: unknown, b: unknown) => !deepEqual(a ?? null, b ?? null),
  lt: less,
  le: (a: unknown, b: unknown) => !less(b, a),
  gt: (a: unknown, b: unknown) => less(b, a),
  ge: (a: unknown, b: unknown) => !less(a, b),
  print: (...args: unknown[]) => args.map(formatValue).join(""),
  println: (...args: unknown[]) => `${args.map(formatValue).join(" ")}\n`,
  printf,
};

const sprig: FuncMap = {
  default: (fallback: unknown, given?: unknown) => (isTrue(given) ? given : fallback),
  coalesce: (...args: unknown[]) => args.find(isTrue),
  empty: (a: unknown) => !isTrue(a),
  ternary: (yes: unknown, no: unknown, test: unknown) => (test ? yes : no),
  dict: (...args: unknown[]) =>
    Object.fromEntries(args.flatMap((a, i) => (i % 2 === 0 ? [[text(a), args[i + 1]]] : []))),
  list: (...args: unknown[]) => args,
  get: (input: Dict, key: string) => input?.[key] ?? "",
  hasKey: (input: Dict, key: string) => Object.hasOwn(input ?? {}, key),
  keys: (input: Dict) => Object.keys(input ?? {}),
  first: (input: unknown[]) => input?.[0],
  last: (input: unknown[]) => input?.at(-1),
  has: (one: unknown, input: unknown[]) => (input ?? []).some((o) => deepEqual(o, one)),
  join: (separator: string, input: unknown[]) => (input ?? []).map(text).join(separator),
  splitList: (separator: string, input: string) => input.split(separator),
  until: (count: number) => [...Array(toInt(count)).keys()],
  quote: (...args: unknown[]) => args.map((a) => JSON.stringify(text(a))).join(" "),
  squote: (...args: unknown[]) => args.map((a) => `'${text(a)}'`).join(" "),
  upper: (a: string) => text(a).toUpperCase(),
  lower: (a: string) => text(a).toLowerCase(),
  trim: (a: string) => text(a).trim(),
  trimPrefix: (prefix: string, a: string) => (a.startsWith(prefix) ? a.slice(prefix.length) : a),
  trimSuffix: (suffix: string, a: string) =>
    suffix && a.endsWith(suffix) ? a.slice(0, -suffix.length) : a,
  hasPrefix: (prefix: string, a: string) => text(a).startsWith(prefix),
  hasSuffix: (suffix: string, a: string) => text(a).endsWith(suffix),
  contains: (part: string, a: string) => text(a).includes(part),
  replace: (old: string, by: string, a: string) => text(a).replaceAll(old, by),
  trunc: (count: number, a: string) => (count < 0 ? a.slice(count) : a.slice(0, count)),
  indent: indented,
  nindent: (spaces: number, input: unknown) => `\n${indented(spaces, input)}`,
  toString: text,
  int: toInt,
  int64: toInt,
  float64: (a: unknown) => Number(a) || 0,
  add: (...args: unknown[]) => total(args),
  add1: (a: unknown) => toInt(a) + 1,
  sub: (a: unknown, b: unknown) => toInt(a) - toInt(b),
  mul: (...args: unknown[]) => args.reduce((product: number, a) => product * toInt(a), 1),
  div: (a: unknown, b: unknown) => Math.trunc(toInt(a) / toInt(b)),
  mod: (a: unknown, b: unknown) => toInt(a) % toInt(b),
  min: (...args: unknown[]) => Math.min(...args.map(toInt)),
  max: (...args: unknown[]) => Math.max(...args.map(toInt)),
  randInt: (min: number, max: number) => randomInt(min, max),
  randAlphaNum: (count: number) => random(count, LETTERS),
  randAlpha: (count: number) => random(count, LETTERS.slice(0, 52)),
  randNumeric: (count: number) => random(count, LETTERS.slice(52)),
  uuidv4: () => randomUUID(),
  toJson: (a: unknown) => stringifyJson(a ?? null),
  b64enc: (a: string) => Buffer.from(text(a)).toString("base64"),
  b64dec: (a: string) => Buffer.from(text(a), "base64").toString(),
  sha256sum: (a: string) => createHash("sha256").update(text(a)).digest("hex"),
};

export const builtinFunctions: FuncMap = { ...sprig, ...go };
