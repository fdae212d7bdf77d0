// The types that decide how values merge (structured-merge-diff's schema).

export type Scalar = "string" | "numeric" | "boolean" | "any scalar";

/** A scalar, or an atomic list, map or struct. A leaf is owned and replaced as a whole. */
export interface LeafType {
  readonly kind: "leaf";
  readonly scalar?: Scalar;
  /** The underlying type of an atomic map or struct. */
  readonly underlying?: MergeType;
  /** The element type of an atomic list. */
  readonly element?: MergeType;
}
/** JSON without a schema. Objects are merged field by field, and lists and scalars are atomic. */
export interface UntypedType {
  readonly kind: "untyped";
  readonly element: UntypedType | LeafType;
}
export interface StructType {
  readonly kind: "struct";
  field(name: string): MergeType | undefined;
  /**
   * Whether a field is allowed only because the struct accepts unknown fields. Such a field is
   * owned like an entry of a map.
   */
  isUndeclared?(name: string): boolean;
}
export interface MapType {
  readonly kind: "map";
  readonly element: MergeType;
}
/** A list with listType=set: unique scalars that are identified by their value. */
export interface SetType {
  readonly kind: "set";
  readonly element?: MergeType;
}
/** An associative list: objects that are identified by key fields. */
export interface ListType {
  readonly kind: "list";
  /** The names of the key fields, sorted. */
  readonly keys: readonly string[];
  /** The defaults of absent key fields. */
  readonly defaults: Readonly<Record<string, unknown>>;
  readonly element: MergeType;
}
export type MergeType = LeafType | UntypedType | StructType | MapType | SetType | ListType;

/**
 * The depth up to which fields of untyped JSON have owners. Deeper values are atomic, because
 * merging is recursive.
 */
const MAX_UNTYPED_DEPTH = 500;

const untypedTo = (depth: number): UntypedType => ({
  kind: "untyped",
  element: depth > 1 ? untypedTo(depth - 1) : { kind: "leaf" },
});

export const untyped = untypedTo(MAX_UNTYPED_DEPTH);
