// Function declarations: signatures, implementations and costs. Costs match upstream's exactly,
// because they decide which rules a CRD may have.
import type { Type } from "./types.ts";
import { runtimeType, sizeOf, type Value } from "./values.ts";

/** An inclusive range. `max` is Infinity if it is unknown. */
export interface Range {
  readonly min: number;
  readonly max: number;
}

export const exactRange = (n: number): Range => ({ min: n, max: n });
export const unboundedRange: Range = { min: 0, max: Number.POSITIVE_INFINITY };
const times = (a: number, b: number): number => (a === 0 || b === 0 ? 0 : a * b);
export const add = (a: Range, b: Range): Range => ({ min: a.min + b.min, max: a.max + b.max });
export const multiply = (a: Range, b: Range): Range => ({
  min: times(a.min, b.min),
  max: times(a.max, b.max),
});
export const union = (a: Range, b: Range): Range => ({
  min: Math.min(a.min, b.min),
  max: Math.max(a.max, b.max),
});
export const scale = (a: Range, factor: number): Range => ({
  min: Math.ceil(times(a.min, factor)),
  max: Math.ceil(times(a.max, factor)),
});

export interface Estimate {
  cost: Range;
  /** The size of the result, if it has one. */
  size?: Range;
}

/** Information about a call's arguments for an estimate. The target comes first. */
export interface CallArguments {
  /** size() of an argument. */
  sizeOf(index: number): Range;
  /** size() of an argument's elements. */
  elementSizeOf(index: number): Range;
  type(index: number): Type;
  /** Returns an argument's value if the argument is a constant, and otherwise undefined. */
  constant(index: number): Value | undefined;
  readonly count: number;
}

/** The cost per character of traversing a string, and of a regular expression. */
export const STRING_COST_FACTOR = 0.1;
export const REGEX_COST_FACTOR = 0.25;
export const LIST_COST = 10;
export const MAP_COST = 30;
export const STRUCT_COST = 40;

export interface Cost {
  estimate(sizes: CallArguments): Estimate;
  actual(args: readonly Value[], result: Value): number;
}

/**
 * Defines a function's cost. If `actual` is omitted, the runtime cost is `estimate` applied to the
 * actual argument sizes.
 */
export function cost(estimate: (sizes: CallArguments) => Estimate, actual?: Cost["actual"]): Cost {
  return {
    estimate,
    actual:
      actual ??
      ((args) =>
        estimate({
          sizeOf: (i) => exactRange(sizeOf(args[i]!)),
          elementSizeOf: () => unboundedRange,
          type: (i) => runtimeType(args[i]!),
          constant: (i) => args[i],
          count: args.length,
        }).cost.max),
  };
}

export const fixedCost = (n: number): Cost => ({
  estimate: () => ({ cost: exactRange(n) }),
  actual: () => n,
});
export const unitCost: Cost = fixedCost(1);
/** The cost of one or more passes over a string argument. */
export const stringScanCost = (index = 0, passes = 1): Cost =>
  cost((s) => ({ cost: scale(s.sizeOf(index), passes * STRING_COST_FACTOR) }));

export interface Overload {
  readonly id: string;
  /** Whether this is a member function, whose receiver is its first argument. */
  readonly member: boolean;
  readonly args: readonly Type[];
  readonly result: Type;
  readonly call: (...args: Value[]) => Value;
  readonly cost: Cost;
}

/** The function that the macro sortBy() expands to. */
export const SORT_BY_KEYS = "@sortByAssociatedKeys";

/** Overloads by the function's name. */
export type Functions = Readonly<Record<string, readonly Overload[]>>;

type Implementation = (...args: never[]) => Value;

const overload =
  (member: boolean) =>
  (
    id: string,
    args: readonly Type[],
    result: Type,
    call: Implementation,
    costs: Cost = unitCost,
  ): Overload => ({
    id,
    member,
    args,
    result,
    // The arguments always match the signature.
    call: call as (...args: Value[]) => Value,
    cost: costs,
  });

/** Declares a global function: f(a, b). */
export const globalOverload = overload(false);
/** Declares a member function: a.f(b). */
export const memberOverload = overload(true);

export function merge(...all: readonly Functions[]): Functions {
  const merged: Record<string, Overload[]> = {};
  for (const functions of all)
    for (const [name, overloads] of Object.entries(functions))
      merged[name] = [...(merged[name] ?? []), ...overloads];
  return merged;
}
