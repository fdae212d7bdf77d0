// Compiles a checked expression into closures that track their runtime cost.
import {
  ACCUMULATOR,
  type Call,
  type Comprehension,
  type Element,
  type Entry,
  type Expr,
} from "./ast.ts";
import type { CheckedAst } from "./checker.ts";
import { index, optionalIndex } from "./library/operators.ts";
import { compileRegex } from "./library/regex.ts";
import { LIST_COST, MAP_COST, type Overload, STRUCT_COST } from "./model/functions.ts";
import { dynType, type Type } from "./model/types.ts";
import {
  CelError,
  equal,
  isMap,
  List,
  type MapValue,
  MutableMap,
  noSuchOverload,
  Optional,
  runtimeType,
  TypeValue,
  type Value,
} from "./model/values.ts";

/** cel-go names a scalar by its Go type, such as types.Null. */
function notIterable(type: string, hasTwoVariables: boolean): CelError {
  const name = /^(null|bool|int|uint|double|string|bytes)(?:_type)?$/.exec(type)?.[1];
  const shown = name ? `types.${name[0]!.toUpperCase()}${name.slice(1)}` : type;
  return new CelError(
    hasTwoVariables
      ? `unsupported comprehension range type: ${shown}`
      : `got '${shown}', expected iterable type`,
  );
}

/** Aborts the evaluation. Unlike a CelError, it is not absorbed by "||" or "&&". */
export class CostExceeded extends Error {
  override name = "CostExceeded";
  constructor() {
    super("operation cancelled: actual cost limit exceeded");
  }
}

/** Tracks the total cost of the expressions that share it. */
export class CostTracker {
  actualCost = 0;
  readonly limit: number;
  constructor(limit = Number.POSITIVE_INFINITY) {
    this.limit = limit;
  }
  charge(cost: number): void {
    this.actualCost += cost;
    if (this.actualCost > this.limit) throw new CostExceeded();
  }
}

/** Resolves a variable lazily; undefined if it is unknown. */
export type Variables = (name: string) => Value | undefined;

interface Frame {
  readonly variables: Variables;
  readonly locals: Value[];
  readonly costTracker: CostTracker;
}

type Evaluator = (frame: Frame) => Value;

/** A compiled subexpression. */
interface Node {
  readonly run: Evaluator;
  /** The value of a constant node, which costs nothing. */
  readonly constant?: Value;
  /**
   * Set for an attribute path such as a.b[0]. Evaluates like `run`, but skips the base cost of 1,
   * which a nested path does not incur.
   */
  readonly resolveAttribute?: Evaluator;
}

export type Program = (variables: Variables, costTracker?: CostTracker) => Value;

/**
 * Compiles an expression. `constantErrors` lists invalid constant conversions and regular
 * expressions, such as int("x").
 */
export function compile(checked: CheckedAst): {
  program: Program;
  constantErrors: readonly CelError[];
} {
  const compiler = new Compiler(checked);
  const { run } = compiler.node(checked.expr);
  return {
    program: (variables, costTracker = new CostTracker()) =>
      run({ variables, locals: [], costTracker }),
    constantErrors: compiler.constantErrors,
  };
}

const constant = (value: Value): Node => ({ run: () => value, constant: value });
const attributeNode = (run: Evaluator): Node => ({
  resolveAttribute: run,
  run: (frame) => {
    frame.costTracker.charge(1);
    return run(frame);
  },
});

/** Functions that are folded if their argument is a constant. */
const conversions = new Set(
  "bool bytes double duration dyn int string timestamp type uint".split(" "),
);

const takesPattern = new Set(["matches", "find", "findAll"]);

class Compiler {
  readonly constantErrors: CelError[] = [];
  readonly #checked: CheckedAst;
  /** The names of the local variables, indexed by their slot in `Frame.locals`. */
  readonly #locals: string[] = [];

  constructor(checked: CheckedAst) {
    this.#checked = checked;
  }

  node(e: Expr): Node {
    switch (e.kind) {
      case "literal":
        return constant(e.value);
      case "ident":
        return this.#variable(e, e.name);
      case "select":
        return this.#select(e);
      case "call":
        return this.#call(e);
      case "list":
        return this.#list(e.elements);
      case "map":
        return this.#map(e.entries);
      case "struct": {
        const fields = e.fields.map(({ name, value, optional }) => ({
          key: constant(name),
          value: this.node(value),
          optional,
        }));
        return { run: entries(fields, STRUCT_COST, this.#checked.typeOf(e).name) };
      }
      case "loop":
        return { run: this.#loop(e) };
      case "bind": {
        const value = this.node(e.value).run;
        const [slot] = this.#declare(e.name) as [number];
        const body = this.node(e.body).run;
        this.#locals.length--;
        return {
          run: (frame) => {
            frame.locals[slot] = value(frame);
            return body(frame);
          },
        };
      }
    }
  }

  #declare(...names: string[]): number[] {
    return names.map((name) => this.#locals.push(name) - 1);
  }

  #variable(e: Expr, sourceName: string): Node {
    const slot = sourceName.startsWith(".") ? -1 : this.#locals.lastIndexOf(sourceName);
    if (slot >= 0) return attributeNode((frame) => frame.locals[slot]!);
    const name = this.#checked.nameOf(e) ?? sourceName;
    const type = this.#checked.typeOf(e);
    if (type.kind === "type") return constant(new TypeValue(type.params[0] ?? dynType));
    return attributeNode((frame) => {
      const value = frame.variables(name);
      if (value === undefined) throw new CelError(`no such attribute(s): ${name}`);
      return value;
    });
  }

  #select(e: Expr & { kind: "select" }): Node {
    const name = this.#checked.nameOf(e);
    if (name !== undefined) return this.#variable(e, name);
    const operand = this.node(e.operand);
    const { field, testOnly } = e;
    if (testOnly)
      return {
        run: (frame) => {
          const target = operand.run(frame);
          const inner = target instanceof Optional ? target.value : target;
          return inner !== undefined && fieldOf(inner, field) !== undefined;
        },
      };
    return this.#step(operand, (target) => {
      if (target instanceof Optional)
        return target.value === undefined ? target : new Optional(fieldOf(target.value, field));
      const found = fieldOf(target, field);
      if (found === undefined) throw new CelError(`no such key: ${field}`);
      return found;
    });
  }

  /** Selects the next step of an attribute path. */
  #step(from: Node, get: (container: Value) => Value): Node {
    const start = from.resolveAttribute ?? from.run;
    return attributeNode((frame) => {
      const container = start(frame);
      frame.costTracker.charge(1);
      return get(container);
    });
  }

  #list(elements: readonly Element[]): Node {
    const parts = elements.map(({ value, optional }) => ({ value: this.node(value), optional }));
    const run: Evaluator = (frame) => {
      const items: Value[] = [];
      for (const { value, optional } of parts) {
        const item = value.run(frame);
        const kept = optional ? optionalOf(item).value : item;
        if (kept !== undefined) items.push(kept);
      }
      frame.costTracker.charge(LIST_COST);
      return new List(items);
    };
    return foldConstants(run, parts);
  }

  #map(literal: readonly Entry[]): Node {
    const parts = literal.map(({ key, value, optional }) => ({
      key: this.node(key),
      value: this.node(value),
      optional,
    }));
    return foldConstants(entries(parts, MAP_COST), [
      ...parts,
      ...parts.map(({ key }) => ({ value: key, optional: false })),
    ]);
  }

  #call(e: Call): Node {
    const name = this.#checked.nameOf(e) ?? e.name;
    const target = e.target && this.#checked.nameOf(e) === undefined ? [e.target] : [];
    const parts = [...target, ...e.args];
    const args = parts.map((part) => this.node(part));
    const [first, second, third] = args as [Node, Node, Node];
    switch (name) {
      case "_&&_":
        return { run: logic(first.run, second.run, false) };
      case "_||_":
        return { run: logic(first.run, second.run, true) };
      case "_?_:_":
        return {
          run: ternary(
            first.run,
            second.resolveAttribute ?? second.run,
            third.resolveAttribute ?? third.run,
          ),
        };
      case "@not_strictly_false":
        return {
          run: (frame) => {
            const value = evalOrError(first.run, frame);
            frame.costTracker.charge(1);
            return value !== false;
          },
        };
      case "_[_]":
      case "_[?_]":
      case "_?._": {
        const get = name === "_[_]" ? index : optionalIndex;
        const container = first.resolveAttribute ?? first.run;
        const at = second.resolveAttribute ?? second.run;
        return attributeNode((frame) => {
          const found = get(container(frame), at(frame));
          // Selecting an absent optional costs nothing.
          if (!(found instanceof Optional) || found.value !== undefined)
            frame.costTracker.charge(1);
          return found;
        });
      }
      case "or":
      case "orValue":
        // The alternative is evaluated lazily.
        return {
          run: (frame) => {
            const value = first.run(frame);
            // A messageExpression gets a plain oldSelf even where its declared type is optional.
            if (!(value instanceof Optional)) return value;
            if (value.value === undefined) return second.run(frame);
            return name === "or" ? value : value.value;
          },
        };
    }
    const appendInPlace = this.#accumulate(name, parts, args);
    if (appendInPlace) return { run: appendInPlace };
    const constantList = name === "@in" ? second.constant : undefined;
    if (constantList instanceof List)
      return {
        run: (frame) => {
          const value = first.run(frame);
          return constantList.items.some((item) => equal(item, value));
        },
      };
    const run = dispatch(
      this.#checked.nameOf(e) ?? name,
      this.#checked.overloadsOf(e),
      args.map((arg) => arg.run),
    );
    const pattern = takesPattern.has(name) ? second.constant : undefined;
    if (typeof pattern === "string")
      foldConstants(() => compileRegex(pattern).pattern(), [], this.constantErrors);
    return conversions.has(name) && target.length === 0
      ? foldConstants(run, [{ value: first, optional: false }], this.constantErrors)
      : { run };
  }

  /** Appends to a comprehension's accumulator in place. */
  #accumulate(name: string, parts: readonly Expr[], args: readonly Node[]): Evaluator | undefined {
    const [into, added] = parts;
    if (
      name !== "_+_" ||
      into?.kind !== "ident" ||
      into.name !== ACCUMULATOR ||
      added?.kind !== "list"
    )
      return undefined;
    const [accumulator, list] = args as [Node, Node];
    return (frame) => {
      const result = accumulator.run(frame) as List;
      const [item] = (list.run(frame) as List).items;
      frame.costTracker.charge(1);
      result.items.push(item!);
      return result;
    };
  }

  #loop(e: Comprehension): Evaluator {
    const range = this.node(e.range).run;
    const init = e.accuInit;
    const [result] = this.#declare(e.accuVar) as [number];
    const [variable, second] = this.#declare(
      e.iterVar,
      ...(e.iterVar2 === undefined ? [] : [e.iterVar2]),
    ) as [number, number | undefined];
    const condition = this.node(e.condition).run;
    const step = this.node(e.step).run;
    this.#locals.length = result + 1;
    const evalResult = this.node(e.resultExpr).run;
    this.#locals.length = result;
    const canShortCircuit = e.condition.kind !== "literal";
    return (frame) => {
      const iterable = range(frame);
      const items =
        iterable instanceof List ? iterable.items : isMap(iterable) ? iterable.keys() : undefined;
      if (!items) throw notIterable(runtimeType(iterable).name, second !== undefined);
      const { locals } = frame;
      // Accumulators are mutated, so each evaluation needs a new one.
      const initial =
        init.kind === "literal"
          ? init.value
          : init.kind === "list"
            ? new List([])
            : new MutableMap();
      locals[result] = initial;
      // all() and exists() continue after an error, because the error is ignored if a later element
      // determines the result.
      let firstError: CelError | undefined;
      for (let i = 0; i < items.length; i++) {
        const item = items[i]!;
        if (second === undefined) locals[variable] = item;
        else {
          locals[variable] = iterable instanceof List ? BigInt(i) : item;
          locals[second] = iterable instanceof List ? item : (iterable as MapValue).get(item)!;
        }
        if (condition(frame) !== true) break;
        const outcome = canShortCircuit ? evalOrError(step, frame) : step(frame);
        if (outcome instanceof CelError) firstError ??= outcome;
        else locals[result] = outcome;
      }
      if (firstError && locals[result] === initial) throw firstError;
      return evalResult(frame);
    };
  }
}

interface Part {
  readonly value: Node;
  readonly optional: boolean;
}

/** Constant folding: a node with only constant operands is evaluated once, and costs nothing. */
function foldConstants(run: Evaluator, parts: readonly Part[], errors?: CelError[]): Node {
  if (!parts.every(({ value, optional }) => value.constant !== undefined && !optional))
    return { run };
  const value = evalOrError(run, {
    variables: () => undefined,
    locals: [],
    costTracker: new CostTracker(),
  });
  if (!(value instanceof CelError)) return constant(value);
  errors?.push(value);
  return { run };
}

function entries(
  parts: readonly (Part & { readonly key: Node })[],
  cost: number,
  typeName?: string,
): Evaluator {
  return (frame) => {
    const literal = new MutableMap(typeName);
    for (const { key, value, optional } of parts) {
      const at = key.run(frame);
      const found = value.run(frame);
      const kept = optional ? optionalOf(found).value : found;
      if (kept !== undefined) literal.set(at, kept);
    }
    frame.costTracker.charge(cost);
    return literal;
  };
}

function ternary(condition: Evaluator, yes: Evaluator, no: Evaluator): Evaluator {
  return (frame) => {
    const chosen = condition(frame);
    if (typeof chosen !== "boolean") throw noSuchOverload();
    return chosen ? yes(frame) : no(frame);
  };
}

/** Returns the value or the CelError. CostExceeded is rethrown. */
function evalOrError(run: Evaluator, frame: Frame): Value | CelError {
  try {
    return run(frame);
  } catch (e) {
    if (e instanceof CelError) return e;
    throw e;
  }
}

/** "&&" and "||": if one operand decides the result, an error in the other is ignored. */
function logic(left: Evaluator, right: Evaluator, shortCircuitValue: boolean): Evaluator {
  return (frame) => {
    const a = evalOrError(left, frame);
    if (a === shortCircuitValue) return shortCircuitValue;
    const b = evalOrError(right, frame);
    if (b === shortCircuitValue) return shortCircuitValue;
    if (a instanceof CelError) throw a;
    if (b instanceof CelError) throw b;
    if (typeof a !== "boolean" || typeof b !== "boolean") throw noSuchOverload();
    return !shortCircuitValue;
  };
}

function optionalOf(v: Value): Optional {
  if (v instanceof Optional) return v;
  throw noSuchOverload();
}

/** Null and other scalars have no fields: has() is false for them, not an error. */
function fieldOf(v: Value, field: string): Value | undefined {
  if (v instanceof List) throw new CelError("unsupported index type 'string' in list");
  return isMap(v) ? v.get(field) : undefined;
}

/** Whether a value matches a parameter's type. */
function matchesType(t: Type, v: Value): boolean {
  if (t.kind === "param" || t.kind === "dyn") return true;
  const given = runtimeType(v);
  return t.kind === "object"
    ? given.kind === "map" || given.name === t.name
    : given.kind === t.kind && (t.kind !== "opaque" || given.name === t.name);
}

/**
 * The operators and functions for which cel-go's error does not name the types of the arguments.
 */
const WITHOUT_SIGNATURE = /^([^a-z]|(size|matches|contains|startsWith|endsWith)$)/;

const overloadError = (name: string, args: readonly Value[]): CelError =>
  WITHOUT_SIGNATURE.test(name)
    ? noSuchOverload()
    : new CelError(
        `no such overload: ${name}(${args.map((arg) => runtimeType(arg).name).join(", ")})`,
      );

function dispatch(
  name: string,
  overloads: readonly Overload[],
  args: readonly Evaluator[],
): Evaluator {
  const single = overloads.length === 1 ? overloads[0] : undefined;
  return (frame) => {
    try {
      const values = args.map((arg) => arg(frame));
      const overload =
        single ?? overloads.find((o) => o.args.every((t, i) => matchesType(t, values[i]!)));
      if (!overload || (single && !single.args.every((t, i) => matchesType(t, values[i]!))))
        throw overloadError(name, values);
      const result = overload.call(...values);
      frame.costTracker.charge(overload.cost.actual(values, result));
      return result;
    } catch (e) {
      // A failed call is charged too.
      if (e instanceof CelError) frame.costTracker.charge(1);
      throw e;
    }
  };
}
