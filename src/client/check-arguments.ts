// Checks the arguments of public functions at run time, because test runners and JavaScript
// programs check no types.
import { closestMatch } from "../api/options/nearest.ts";
import { clusterLimits, type Limits, limitIn, normalized, writeLimits } from "./limits.ts";

type ValueType = "string" | "number" | "boolean" | "function" | "array" | "object";

/** The types that each option accepts, besides undefined and null. */
export type OptionTypes<Options> = {
  readonly [Name in keyof Options]-?: ValueType | readonly ValueType[];
};

export interface OptionRules<Options> {
  readonly types: OptionTypes<Options>;
  /** The options that would lose data or open access if they were ignored. */
  readonly critical?: readonly (keyof Options & string)[];
  /** An unknown option that looks like one of these is an error. */
  readonly limits?: Limits;
  /** Whether every unknown option is an error. */
  readonly isClosed?: boolean;
}

const typeOf = (value: unknown): string =>
  value === null ? "null" : Array.isArray(value) ? "array" : typeof value;

const withArticle = (type: string): string =>
  /^(null|undefined)$/.test(type) ? type : `${/^[aeiou]/.test(type) ? "an" : "a"} ${type}`;

/** Also finds a name with a word more or less, such as `nodes` for `workerNodes`. */
export function nearestName(input: string, names: readonly string[]): string | undefined {
  const wanted = normalized(input);
  return (
    names.find((name) => normalized(name) === wanted) ??
    closestMatch(input, names) ??
    names.find((name) => wanted.endsWith(normalized(name)) || normalized(name).endsWith(wanted))
  );
}

/** Throws a TypeError unless the argument has this type. A string must not be empty. */
export function checkArgument(caller: string, name: string, value: unknown, type: ValueType): void {
  if (typeOf(value) !== type)
    throw new TypeError(
      `${caller}: ${name} must be ${withArticle(type)}: got ${withArticle(typeOf(value))}`,
    );
  if (value === "") throw new TypeError(`${caller}: ${name} must not be empty`);
}

export function checkSignal(caller: string, signal: unknown): void {
  // Not instanceof, because a test runner can have its own AbortSignal class.
  if (typeof (signal as AbortSignal | undefined)?.aborted !== "boolean")
    throw new TypeError(
      `${caller}: signal must be an AbortSignal, such as new AbortController().signal`,
    );
}

const isPromise = (value: unknown): boolean =>
  typeof (value as PromiseLike<unknown> | undefined)?.then === "function";

/** The result of a program's predicate. A promise would always count as true. */
export function checkedVerdict(predicate: string, result: unknown): boolean {
  if (isPromise(result)) throw new TypeError(`${predicate} must return a boolean, not a promise`);
  return Boolean(result);
}

/** So that a call in a loop warns once. */
const warnings = new Set<string>();
/** A server's warnings can name objects, of which an operator sees ever new ones. */
const MAX_WARNINGS = 10_000;

export function warnOnce(message: string): void {
  if (warnings.has(message)) return;
  console.warn(`kubun: ${message}`);
  if (warnings.size >= MAX_WARNINGS) warnings.clear();
  warnings.add(message);
}

/**
 * JSON turns NaN and Infinity into null, and a promise or a Map into {}. Both remove fields.
 * @param isStatus whether the value is in a status, which its writer computes again
 * @throws TypeError for these, except for a number in `create` or a status, where nothing is lost
 */
export function checkBody(
  caller: string,
  value: unknown,
  field = "the object",
  isStatus = false,
): void {
  if (typeof value !== "object" || value === null || "toJSON" in value) return;
  if (isPromise(value)) throw new TypeError(`${caller}: ${field} is a promise: await it first`);
  if (value instanceof Map && value.size > 0)
    throw new TypeError(`${caller}: ${field} is a Map: convert it with Object.fromEntries`);
  for (const [name, member] of Object.entries(value)) {
    if (typeof member === "number" && !Number.isFinite(member)) {
      if (caller !== "create" && !isStatus)
        throw new TypeError(`${caller}: ${name} must be a finite number: got ${member}`);
      warnOnce(`${caller}: ${name} is ${member}, and is sent as null, which omits the field`);
    }
    checkBody(caller, member, name, isStatus || (name === "status" && field === "the object"));
  }
}

function remedyFor(limit: string, names: readonly string[]): string {
  if (names.includes(limit)) return `did you mean ${limit}?`;
  if (names.includes("when") && /Selector$|^predicate$/.test(limit))
    return "select objects with when, or with of: { ...kind, labelSelector }";
  if (limit === "patchType") return "pass the type before the patch: patch(name, type, patch)";
  if (limit in clusterLimits) return `pass a ${limit} to Client.connect`;
  return limit === "namespace"
    ? "pass a namespace to client.in(kind, namespace), or in the object's metadata"
    : `this call has no ${limit}, and does not ignore one`;
}

/**
 * Throws a TypeError for a limiting option after a function's last parameter. Other arguments may
 * come from a caller such as `Array.map`.
 */
export function checkSurplus(caller: string, given: ArrayLike<unknown>, parameters: number): void {
  for (let i = parameters; i < given.length; i++) {
    // It could be a name, a namespace or a selector.
    if (typeof given[i] === "string" && given[i] !== "" && i >= 2)
      throw new TypeError(
        `${caller}: argument ${i + 1} is a string, but the call takes only ${parameters}`,
      );
    const limit = limitIn("", given[i], { ...writeLimits, force: [], limit: [] });
    if (limit)
      throw new TypeError(
        `${caller}: argument ${i + 1} sets ${limit}, but the call takes only ${parameters}`,
      );
  }
}

/**
 * Warns about an unknown option, or one of the wrong type, so that a program that has one keeps
 * running.
 * @param implied limits that the call has anyway, which an unknown option may repeat
 * @throws TypeError instead, if the option is a critical one, or looks like one or like a limit
 */
export function checkOptions<Options>(
  caller: string,
  options: unknown,
  { types, critical = [], limits = {}, isClosed }: OptionRules<Options>,
  implied: Readonly<Record<string, unknown>> = {},
): void {
  if (options === undefined) return;
  checkArgument(caller, "options", options, "object");
  // What these hold is not among their properties, so every option would get its default.
  if (isPromise(options))
    throw new TypeError(`${caller}: options must be an object, not a promise: await it first`);
  if (Symbol.iterator in (options as object))
    throw new TypeError(
      `${caller}: options must be a plain object: convert them with Object.fromEntries`,
    );
  const table: Readonly<Record<string, string | readonly string[]>> = types;
  const report = (problem: string, option: string | undefined): void => {
    const message = `${caller}: ${problem}`;
    if (isClosed || critical.some((name) => name === option)) throw new TypeError(message);
    warnOnce(message);
  };
  for (const name in options as object) {
    const value = (options as Record<string, unknown>)[name];
    if (value === undefined || value === null) continue;
    if (!Object.hasOwn(table, name)) {
      const names = Object.keys(table);
      const limit = implied[name] === value ? undefined : limitIn(name, value, limits);
      if (limit)
        throw new TypeError(
          `${caller}: unknown option ${JSON.stringify(name)} (${remedyFor(limit, names)})`,
        );
      const nearest = nearestName(name, names);
      report(
        `unknown option ${JSON.stringify(name)} (${nearest ? `did you mean ${nearest}?` : `the options are ${names.join(", ") || "none"}`})`,
        nearest,
      );
      continue;
    }
    const accepted = [table[name]!].flat();
    if (!accepted.includes(typeOf(value)))
      report(
        `${name} must be ${accepted.map(withArticle).join(" or ")}: got ${withArticle(typeOf(value))}`,
        name,
      );
  }
}

/** Throws a TypeError unless the argument is the result of `builtin` or `collection`. */
export function checkCollection(caller: string, name: string, value: unknown): void {
  const { version, resource } = (value ?? {}) as Record<string, unknown>;
  if (typeof version !== "string" || typeof resource !== "string")
    throw new TypeError(
      `${caller}: ${name} must be the result of builtin("v1/Pod") or collection(…): got ${withArticle(typeOf(value))}`,
    );
}

/** @throws TypeError for an operation without its value, which the server would take for null */
export function checkJsonPatch(operations: unknown): void {
  if (!Array.isArray(operations)) return;
  for (const operation of operations)
    if (["add", "replace"].includes(operation?.op) && operation.value === undefined)
      throw new TypeError(
        `patch: the value for ${operation.path} is undefined; to remove the field, use the op "remove"`,
      );
}
