// CEL's format(), which takes Go's verbs: "%s is %d".format([name, number]).

import { Buffer } from "../../../platform/buffer.ts";
import type { Type } from "../model/types.ts";
import {
  CelError,
  type Duration,
  isMap,
  type List,
  runtimeType,
  Timestamp,
  type TypeValue,
  type Uint,
  type Value,
} from "../model/values.ts";
import { formatDuration, formatTimestamp } from "./time.ts";

/** Formats a number like Go's %g, with the fewest digits that parse back to the same number. */
export function formatDouble(value: number): string {
  if (Number.isNaN(value)) return "NaN";
  if (!Number.isFinite(value)) return value > 0 ? "+Inf" : "-Inf";
  if (value === 0) return Object.is(value, -0) ? "-0" : "0";
  const [digits, exponent] = value.toExponential().split("e") as [string, string];
  const power = Number(exponent);
  // Below 10^-6, JavaScript also uses an exponent.
  if (power >= -4 && power < 6) return String(value);
  return `${digits}e${power < 0 ? "-" : "+"}${String(Math.abs(power)).padStart(2, "0")}`;
}

const hexadecimal = [
  "only integers, byte buffers, and strings can be formatted as hex",
  "int uint string bytes",
] as const;

/** For each verb: the error for an invalid argument, and the argument types that it accepts. */
const verbs: Readonly<Record<string, readonly [error: string, kinds: string]>> = {
  s: [
    "string clause can only be used on strings, bools, bytes, ints, doubles, maps, lists, types, durations, and timestamps",
    "string bool bytes int uint double map list type duration timestamp null",
  ],
  d: ["decimal clause can only be used on integers", "int uint"],
  f: ["fixed-point clause can only be used on doubles", "double string"],
  e: ["scientific clause can only be used on doubles", "double string"],
  b: ["only integers and bools can be formatted as binary", "int uint bool"],
  o: ["octal clause can only be used on integers", "int uint"],
  x: hexadecimal,
  X: hexadecimal,
};

export const verbAcceptsType = (verb: string, { kind }: Type): boolean =>
  kind === "dyn" || verbs[verb]![1].split(" ").includes(kind);

export const argumentTypeError = (verb: string, { name }: Type): CelError =>
  new CelError(`error during formatting: ${verbs[verb]![0]}, was given ${name}`);

const FIXED_DIGITS = 6;

function quoted(text: string): string {
  return JSON.stringify(text).replace(
    /[\u007f-\u009f]/g,
    (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Formats a value for the verb %s. */
export function formatString(v: Value): string {
  if (typeof v === "string") return v;
  if (v instanceof Uint8Array) return Buffer.from(v).toString();
  const { kind } = runtimeType(v);
  switch (kind) {
    case "null":
      return "null";
    case "bool":
    case "int":
      return String(v);
    case "uint":
      return String((v as Uint).value);
    case "double":
      return formatDouble(v as number);
    case "timestamp":
      return formatTimestamp(v as Timestamp);
    case "duration":
      return formatDuration(v as Duration);
    case "type":
      return (v as TypeValue).type.name;
    case "list":
      return `[${(v as List).items.map(formatPart).join(", ")}]`;
    case "map": {
      if (!isMap(v)) break;
      const entries = v.keys().map((key) => [formatKey(key), formatPart(v.get(key)!)] as const);
      entries.sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
      return `{${entries.map(([key, value]) => `${key}:${value}`).join(", ")}}`;
    }
  }
  throw argumentTypeError("s", runtimeType(v));
}

function formatKey(key: Value): string {
  const { kind, name } = runtimeType(key);
  if (!["string", "bool", "int", "uint"].includes(kind))
    throw new CelError(
      `error during formatting: no formatting function for map key of type ${name}`,
    );
  return formatPart(key);
}

/** A value inside a list or a map is formatted as a literal. */
function formatPart(v: Value): string {
  if (typeof v === "string") return quoted(v);
  if (v instanceof Uint8Array) return `b${quoted(Buffer.from(v).toString())}`;
  if (typeof v === "number")
    return Number.isFinite(v) ? v.toFixed(FIXED_DIGITS) : quoted(formatDouble(v));
  if (v instanceof Timestamp) return `timestamp(${quoted(formatString(v))})`;
  if (runtimeType(v).kind === "duration") return `duration(${quoted(formatString(v))})`;
  return formatString(v);
}

const integerOf = (v: Value): bigint | undefined =>
  typeof v === "bigint" ? v : runtimeType(v).kind === "uint" ? (v as Uint).value : undefined;

function doubleOf(v: Value, verb: string): number {
  const named = {
    NaN: Number.NaN,
    Infinity: Number.POSITIVE_INFINITY,
    "-Infinity": Number.NEGATIVE_INFINITY,
  };
  if (typeof v === "number") return v;
  if (typeof v === "string" && v in named) return named[v as keyof typeof named];
  throw argumentTypeError(verb, runtimeType(v));
}

/**
 * The exact decimal value of a double. Go rounds this value, whereas Intl would round the shortest
 * text that identifies the double.
 */
const exactDecimal = (value: number): bigint | `${number}` =>
  Number.isInteger(value) ? BigInt(value) : (value.toFixed(100) as `${number}`);

const fixed = (value: number, digits: number): string =>
  new Intl.NumberFormat("en-US", {
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
    roundingMode: "halfEven",
  } as Intl.NumberFormatOptions).format(exactDecimal(value));

const SUPERSCRIPTS = "⁰¹²³⁴⁵⁶⁷⁸⁹";

/** Formats a number in scientific notation, such as "1.052033×10⁰³". */
function scientific(value: number, digits: number): string {
  const [mantissa, exponent] = value.toExponential(digits).split("e") as [string, string];
  const raised = exponent
    .slice(1)
    .padStart(2, "0")
    .replace(/\d/g, (d) => SUPERSCRIPTS[Number(d)]!);
  return `${mantissa}×10${exponent.startsWith("-") ? "⁻" : ""}${raised}`;
}

const nonFiniteText = (value: number): string | undefined =>
  Number.isFinite(value) ? undefined : Number.isNaN(value) ? "NaN" : value > 0 ? "∞" : "-∞";

function clause(v: Value, verb: string, precision = FIXED_DIGITS): string {
  if (!verbAcceptsType(verb, runtimeType(v))) throw argumentTypeError(verb, runtimeType(v));
  const whole = integerOf(v);
  switch (verb) {
    case "s":
    case "d":
      return formatString(v);
    case "f": {
      const value = doubleOf(v, verb);
      return nonFiniteText(value) ?? fixed(value, precision);
    }
    case "e": {
      const value = doubleOf(v, verb);
      return nonFiniteText(value)?.padStart(precision) ?? scientific(value, precision);
    }
    case "b":
      return (whole ?? Number(v)).toString(2);
    case "o":
      return whole!.toString(8);
    default: {
      const hex = whole?.toString(16) ?? Buffer.from(v as string).toString("hex");
      return verb === "X" ? hex.toUpperCase() : hex;
    }
  }
}

/** Replaces each clause with the result of `write` for its argument. */
export function interpolate<T>(
  template: string,
  args: readonly T[],
  write: (arg: T, verb: string, precision?: number) => string,
): string {
  let next = 0;
  return template.replace(
    /%(?:%|(?:\.(\d+))?([\s\S]?))/g,
    (whole, precision: string | undefined, verb: string | undefined) => {
      if (whole === "%%") return "%";
      if (!verb) throw new CelError("unexpected end of string");
      if (next >= args.length) throw new CelError(`index ${next} out of range`);
      if (!verbs[verb])
        throw new CelError(
          `could not parse formatting clause: unrecognized formatting clause "${verb}"`,
        );
      return write(args[next++]!, verb, precision === undefined ? undefined : Number(precision));
    },
  );
}

export const format = (template: string, args: readonly Value[]): string =>
  interpolate(template, args, clause);
