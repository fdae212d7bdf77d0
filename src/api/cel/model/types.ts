// CEL's types and their assignability.

export interface Type {
  readonly kind:
    | "bool"
    | "int"
    | "uint"
    | "double"
    | "string"
    | "bytes"
    | "null"
    | "timestamp"
    | "duration"
    | "dyn"
    | "error"
    | "list"
    | "map"
    | "object"
    | "opaque"
    | "type"
    | "param";
  readonly name: string;
  readonly params: readonly Type[];
  /** An object's fields by their escaped names. If absent, any field is allowed. */
  readonly fields?: ReadonlyMap<string, Type>;
  /**
   * The maximum number of characters or entries, from the schema or the request size limit. Used
   * for cost estimates.
   */
  readonly maxElements?: number;
  /**
   * Set on a map's value type: `maxElements` also applies when a value is selected as `m.key`, not
   * only as `m["key"]`.
   */
  readonly isSizedAsField?: true;
  /** The minimum size of a value as JSON. */
  readonly minSerializedSize?: number;
}

const simple = (kind: Type["kind"], name: string = kind): Type => ({ kind, name, params: [] });
export const boolType = simple("bool");
export const intType = simple("int");
export const uintType = simple("uint");
export const doubleType = simple("double");
export const stringType = simple("string");
export const bytesType = simple("bytes");
export const nullType = simple("null", "null_type");
export const timestampType = simple("timestamp", "google.protobuf.Timestamp");
export const durationType = simple("duration", "google.protobuf.Duration");
export const dynType = simple("dyn");
export const errorType = simple("error", "!error!");
export const typeType = simple("type");
export const list = (element: Type, max?: number): Type => ({
  kind: "list",
  name: "list",
  params: [element],
  maxElements: max,
});
export const map = (key: Type, value: Type, max?: number): Type => ({
  kind: "map",
  name: "map",
  params: [key, value],
  maxElements: max,
});
export const object = (name: string, fields?: ReadonlyMap<string, Type>): Type => ({
  kind: "object",
  name,
  params: [],
  fields,
});
export const opaque = (name: string, ...params: Type[]): Type => ({ kind: "opaque", name, params });
export const optional = (of: Type): Type => opaque("optional_type", of);
export const typeOf = (of: Type): Type => ({ kind: "type", name: "type", params: [of] });
/** A type parameter, which is bound for each call. */
export const typeParam = (name: string): Type => ({ kind: "param", name, params: [] });

export const isOptional = (t: Type): boolean => t.kind === "opaque" && t.name === "optional_type";
export const unwrapOptional = (t: Type): Type => (isOptional(t) ? t.params[0]! : t);
const isAny = (t: Type): boolean => t.kind === "dyn" || t.kind === "error";

const WORDS =
  "true false null in as break const continue else for function if import let loop package namespace return var void while";
export const reservedWords: ReadonlySet<string> = new Set(WORDS.split(" "));

/**
 * The type of an object's field. A name that is a reserved word can be escaped or not:
 * `__namespace__` or `namespace`.
 */
export function fieldType({ fields }: Type, name: string): Type | undefined {
  if (!fields) return dynType;
  return fields.get(name) ?? (reservedWords.has(name) ? fields.get(`__${name}__`) : undefined);
}

/**
 * Names each object type by its path, so that objects from two places of a schema cannot be
 * compared or joined.
 */
export function withTypeNames(t: Type, name: string): Type {
  if (t.kind === "list") return { ...t, params: [withTypeNames(t.params[0]!, `${name}.@idx`)] };
  if (t.kind === "map")
    return { ...t, params: [t.params[0]!, withTypeNames(t.params[1]!, `${name}.@elem`)] };
  if (!t.fields) return t;
  return {
    ...t,
    name,
    fields: new Map(
      t.fields.entries().map(([field, type]) => [field, withTypeNames(type, `${name}.${field}`)]),
    ),
  };
}

/** Formats a type for error messages. */
export function formatType(t: Type): string {
  switch (t.kind) {
    case "timestamp":
    case "duration":
    case "null":
      return t.kind;
    default:
      return t.params.length === 0 ? t.name : `${t.name}(${t.params.map(formatType).join(", ")})`;
  }
}

export function sameType(a: Type, b: Type): boolean {
  if (a === b) return true;
  return (
    a.kind === b.kind &&
    a.name === b.name &&
    a.params.length === b.params.length &&
    a.params.every((p, i) => sameType(p, b.params[i]!))
  );
}

/** Whether `a` is at least as general as `b`. */
function isAsGeneral(a: Type, b: Type): boolean {
  if (a.kind === "dyn" || a.kind === "param") return true;
  if (b.kind === "dyn" || b.kind === "param" || a.kind !== b.kind) return false;
  if (a.kind === "type") return true;
  return (
    a.name === b.name &&
    a.params.length === b.params.length &&
    a.params.every((p, i) => isAsGeneral(p, b.params[i]!))
  );
}

export const moreGeneral = (a: Type, b: Type): Type => (isAsGeneral(a, b) ? a : b);

const nullable = (t: Type): boolean =>
  t.kind === "null" ||
  t.kind === "opaque" ||
  t.kind === "object" ||
  t.kind === "timestamp" ||
  t.kind === "duration";

/** The bindings of type parameters that have been inferred so far. */
export class TypeBindings {
  #bound = new Map<string, Type>();

  /**
   * Whether each `from` is assignable to the corresponding `to`. Keeps new bindings only on
   * success.
   */
  unify(from: readonly Type[], to: readonly Type[]): boolean {
    if (from.length !== to.length) return false;
    const before = new Map(this.#bound);
    if (from.every((t, i) => this.#isAssignable(t, to[i]!))) return true;
    this.#bound = before;
    return false;
  }

  /**
   * Substitutes bound type parameters. Unbound parameters are kept, or replaced with dyn if
   * `freeIsDyn` is set.
   */
  resolve(t: Type, freeIsDyn = false): Type {
    if (t.kind === "param") {
      const bound = this.#bound.get(t.name);
      return bound ? this.resolve(bound, freeIsDyn) : freeIsDyn ? dynType : t;
    }
    if (t.params.length === 0) return t;
    const params = t.params.map((p) => this.resolve(p, freeIsDyn));
    return params.every((p, i) => p === t.params[i]) ? t : { ...t, params };
  }

  #isAssignable(a: Type, b: Type): boolean {
    if (b.kind === "param") {
      const known = this.#bound.has(b.name);
      if (this.#bind(b, a)) return true;
      if (known) return false;
    }
    if (a.kind === "param") return this.#bind(a, b);
    if (isAny(a) || isAny(b)) return true;
    if (a.kind === "null") return nullable(b);
    if (b.kind === "null") return nullable(a);
    if (a.kind !== b.kind) return false;
    if (a.kind === "type") return true;
    return (
      a.name === b.name &&
      a.params.length === b.params.length &&
      a.params.every((p, i) => this.#isAssignable(p, b.params[i]!))
    );
  }

  #bind(parameter: Type, t: Type): boolean {
    if (sameType(parameter, t)) return true;
    const bound = this.#bound.get(parameter.name);
    if (bound) {
      if (sameType(bound, t)) return true;
      if (!this.#isAssignable(t, bound)) return false;
      const general = moreGeneral(t, bound);
      if (!this.#occurs(parameter, general)) this.#bound.set(parameter.name, general);
      return true;
    }
    if (this.#occurs(parameter, t)) return false;
    this.#bound.set(parameter.name, t);
    return true;
  }

  #occurs(parameter: Type, within: Type): boolean {
    if (within.kind !== "param") return within.params.some((p) => this.#occurs(parameter, p));
    if (within.name === parameter.name) return true;
    const bound = this.#bound.get(within.name);
    return bound !== undefined && this.#occurs(parameter, bound);
  }
}
