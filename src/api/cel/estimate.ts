// Estimates an expression's worst-case cost from the schema of its input, exactly as cel-go does. CRD validation rejects
// a rule whose estimate exceeds the cost limit.
import type { Call, Expr, Loop } from "./ast.ts";
import type { Checked } from "./checker.ts";
import {
  add,
  type Estimate,
  exactly,
  LIST_COST,
  MAP_COST,
  multiply,
  type Range,
  type Sizes,
  STRUCT_COST,
  union,
  unknown,
} from "./model/functions.ts";
import { dynType, isOptional, type Type } from "./model/types.ts";
import { sizeOf } from "./model/values.ts";

/** Size information about a variable or one of its fields. */
interface SizeInfo {
  /** Set for values that are reachable from the input. */
  readonly schema?: Type;
  readonly size?: Range;
  readonly entries?: Entries;
}

/** Sizes of a list's or a map's keys and values. */
interface Entries {
  readonly kind: "list" | "map";
  readonly key: Range;
  readonly value: Range;
}

const scalars: ReadonlySet<Type["kind"]> = new Set(["bool", "double", "duration", "int", "timestamp", "uint"]);
const isScalar = (t: Type): boolean => scalars.has(t.kind) || (isOptional(t) && isScalar(t.params[0]!));
const none = exactly(0);
/** Upstream gives no size to type names, or to the elements of computed values. */
const sizeless: Type = { ...dynType, minSerializedSize: 0 };
/** The identity element of `union`. */
const emptyRange: Range = { min: Number.POSITIVE_INFINITY, max: 0 };

export function estimateCost(checked: Checked): Range {
  return new Estimator(checked).cost(checked.expr);
}

class Estimator {
  readonly #checked: Checked;
  readonly #schemas = new Map<number, Type>();
  readonly #sizes = new Map<number, Range>();
  readonly #entries = new Map<number, Entries>();
  readonly #locals = new Map<string, SizeInfo[]>();

  constructor(checked: Checked) {
    this.#checked = checked;
  }

  cost(e: Expr): Range {
    switch (e.kind) {
      case "literal":
        return none;
      case "ident": {
        const local = this.#local(e.name);
        const schema = local ? local.schema : this.#schemaOfName(e);
        if (schema) this.#schemas.set(e.id, schema);
        return exactly(1);
      }
      case "select":
        return this.#select(e);
      case "call":
        return this.#call(e);
      case "list": {
        const sum = this.#sum(e.elements.map(({ value }) => value));
        this.#entries.set(e.id, { kind: "list", key: exactly(1), value: this.#sizeRangeOf(e.elements.map(({ value }) => value)) });
        return add(sum, exactly(LIST_COST));
      }
      case "map": {
        const sum = this.#sum(e.entries.flatMap(({ key, value }) => [key, value]));
        const span = (part: "key" | "value") => this.#sizeRangeOf(e.entries.map((entry) => entry[part]));
        this.#entries.set(e.id, { kind: "map", key: span("key"), value: span("value") });
        return add(sum, exactly(MAP_COST));
      }
      case "struct":
        return add(this.#sum(e.fields.map(({ value }) => value)), exactly(STRUCT_COST));
      case "loop":
        return this.#loop(e);
      case "bind": {
        const cost = add(this.cost(e.value), exactly(LIST_COST));
        const known = { schema: this.#schemas.get(e.value.id), size: this.#size(e.value), entries: this.#entriesOf(e.value) };
        const body = this.#withLocals({ [e.name]: known }, () => this.cost(e.body));
        this.#recordSizes(e, this.#size(e.body), this.#entriesOf(e.body));
        return add(cost, body);
      }
    }
  }

  #schemaOfName(e: Expr): Type {
    const type = this.#checked.typeOf(e);
    return type.kind === "type" ? sizeless : type;
  }

  #local(name: string): SizeInfo | undefined {
    return this.#locals.get(name)?.at(-1);
  }

  #withLocals<T>(names: Readonly<Record<string, SizeInfo>>, inside: () => T): T {
    for (const [name, known] of Object.entries(names)) this.#locals.set(name, [...(this.#locals.get(name) ?? []), known]);
    const result = inside();
    for (const name of Object.keys(names)) this.#locals.get(name)!.pop();
    return result;
  }

  #recordSizes(e: Expr, size?: Range, entries?: Entries): void {
    if (size) this.#sizes.set(e.id, size);
    if (entries) this.#entries.set(e.id, entries);
  }

  #sum(parts: readonly Expr[]): Range {
    return parts.reduce((sum, part) => add(sum, this.cost(part)), none);
  }

  /** The union of the parts' size ranges. */
  #sizeRangeOf(parts: readonly Expr[]): Range {
    return parts.length === 0 ? none : parts.reduce((span, part) => union(span, this.#size(part) ?? unknown), emptyRange);
  }

  #entriesOf(e: Expr): Entries | undefined {
    return this.#entries.get(e.id) ?? (e.kind === "ident" ? this.#local(e.name)?.entries : undefined);
  }

  #size(e: Expr): Range | undefined {
    const known = this.#sizes.get(e.id);
    if (known) return known;
    if (e.kind === "literal") return exactly(sizeOf(e.value));
    if (e.kind === "list") return exactly(e.elements.length);
    if (e.kind === "map") return exactly(e.entries.length);
    const schema = this.#schemas.get(e.id);
    if (schema && (schema.maxElements !== undefined || schema.minSerializedSize !== undefined))
      return { min: 0, max: schema.maxElements ?? 0 };
    if (isScalar(this.#checked.typeOf(e))) return exactly(1);
    return e.kind === "ident" ? this.#local(e.name)?.size : undefined;
  }

  #select(e: Expr & { kind: "select" }): Range {
    if (this.#checked.nameOf(e) !== undefined) {
      this.#schemas.set(e.id, this.#schemaOfName(e));
      return exactly(1);
    }
    const operand = this.cost(e.operand);
    if (e.test) return operand;
    const target = this.#checked.typeOf(e.operand);
    const schema = this.#schemas.get(e.operand.id);
    const field = schema?.kind === "map" ? schema.params.find((value) => value.isSizedAsField) : schema?.fields?.get(e.field);
    if (field) this.#schemas.set(e.id, field);
    return target.kind === "map" || target.kind === "object" ? add(operand, exactly(1)) : operand;
  }

  #call(e: Call): Range {
    const name = this.#checked.nameOf(e) ?? e.name;
    if (name === "dyn") {
      const [arg] = e.args as [Expr];
      const cost = add(this.cost(arg), exactly(1));
      this.#recordSizes(e, this.#size(arg), this.#entriesOf(arg));
      return cost;
    }
    const target = e.target && this.#checked.nameOf(e) === undefined ? [e.target] : [];
    const parts = [...target, ...e.args];
    const costs = parts.map((part) => this.cost(part));
    const sum = costs.reduce(add, none);
    if (name === "_&&_" || name === "_||_") return { min: costs[0]!.min, max: sum.max };
    if (name === "_?_:_") return this.#ternary(e, costs);
    if (name === "_?._") return add(sum, exactly(1));
    // Comparing opaque values has a constant cost.
    const compared = name === "_==_" ? this.#checked.typeOf(parts[0]!) : undefined;
    if (compared?.kind === "opaque" && !isOptional(compared)) return add(sum, exactly(1));
    const estimates = this.#checked.overloadsOf(e).map((o) => o.cost.estimate(this.#sizesOf(parts)));
    const [first, ...more] = estimates;
    if (!first) return none;
    this.#trackResult(e, name, parts, first);
    const callCost = more.reduce((span, { cost }) => union(span, cost), first.cost);
    const sizes = estimates.flatMap(({ size }) => (size ? [size] : []));
    if (sizes.length > 0) this.#sizes.set(e.id, sizes.reduce(union));
    return add(sum, callCost);
  }

  #ternary(e: Call, [condition, yes, no]: readonly Range[]): Range {
    const [, left, right] = e.args as [Expr, Expr, Expr];
    this.#recordSizes(
      e,
      union(this.#size(left) ?? unknown, this.#size(right) ?? unknown),
      joined(this.#entriesOf(left), this.#entriesOf(right)),
    );
    return add(condition!, union(yes!, no!));
  }

  #sizesOf(parts: readonly Expr[]): Sizes {
    return {
      of: (i) => this.#size(parts[i]!) ?? unknown,
      elements: (i) => {
        const schema = this.#schemas.get(parts[i]!.id)?.params[0];
        return schema?.maxElements !== undefined ? { min: 0, max: schema.maxElements } : unknown;
      },
      type: (i) => this.#checked.typeOf(parts[i]!),
      constant: (i) => {
        const part = parts[i];
        return part?.kind === "literal" ? part.value : undefined;
      },
      count: parts.length,
    };
  }

  /** Tracks the schema and the element sizes of a call's result. */
  #trackResult(e: Call, name: string, parts: readonly Expr[], { size }: Estimate): void {
    const [container, other] = parts;
    if (name === "_[_]" && container) {
      const schema = this.#schemas.get(container.id);
      const inner = schema?.kind === "map" ? schema.params[1] : schema?.params[0];
      if (inner || !schema) this.#schemas.set(e.id, inner ?? sizeless);
      this.#recordSizes(e, this.#entriesOf(container)?.value);
    }
    if (name === "_+_" && container && other && size)
      this.#recordSizes(e, undefined, joined(this.#entriesOf(container), this.#entriesOf(other)));
  }

  #loop(e: Loop): Range {
    const before = add(this.cost(e.range), this.cost(e.init));
    const entries = this.#entriesOf(e.range);
    const schema = this.#schemas.get(e.range.id);
    const isMap = (entries?.kind ?? this.#checked.typeOf(e.range).kind) === "map";
    const keys: SizeInfo = { schema: schema ? (isMap ? schema.params[0] : undefined) : sizeless, size: entries?.key };
    const values: SizeInfo = { schema: schema ? schema.params[isMap ? 1 : 0] : sizeless, size: entries?.value };
    const variables = e.second === undefined ? { [e.variable]: isMap ? keys : values } : { [e.variable]: keys, [e.second]: values };
    const accumulated: SizeInfo = { size: this.#size(e.init), entries: this.#entriesOf(e.init) };
    return this.#withLocals({ [e.result]: accumulated }, () => {
      const iteration = this.#withLocals(variables, () => add(this.cost(e.condition), this.cost(e.step)));
      const resultCost = this.cost(e.last);
      const iterations = this.#size(e.range) ?? unknown;
      if (e.init.kind === "literal") this.#recordSizes(e, this.#size(e.init));
      else this.#recordSizes(e, iterations, this.#entriesOf(e.step));
      return add(add(before, resultCost), multiply(iterations, iteration));
    });
  }
}

const joined = (a: Entries | undefined, b: Entries | undefined): Entries | undefined =>
  a && b ? { kind: a.kind, key: union(a.key, b.key), value: union(a.value, b.value) } : undefined;
