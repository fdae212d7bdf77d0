// The types that decide how values merge (structured-merge-diff's schema).

export type Scalar = "string" | "numeric" | "boolean" | "any scalar";

/** A leaf: scalars, and what is owned and replaced as a whole. */
export interface LeafType {
  readonly kind: "leaf";
  readonly scalar?: Scalar;
  /** The underlying type of an atomic map or struct. */
  readonly inside?: MergeType;
  /** The element type of an atomic list. */
  readonly element?: MergeType;
}
/** Any JSON: objects merge member by member, the rest is a leaf. */
export interface UntypedType {
  readonly kind: "untyped";
  readonly element: UntypedType | LeafType;
}
export interface StructType {
  readonly kind: "struct";
  field(name: string): MergeType | undefined;
}
export interface MapType {
  readonly kind: "map";
  readonly element: MergeType;
}
/** A list of scalars, each its own key. */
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

/** The depth up to which fields of untyped JSON have owners. Deeper values are atomic, because merging is recursive. */
const MAX_UNTYPED_DEPTH = 500;

const untypedTo = (depth: number): UntypedType => ({ kind: "untyped", element: depth > 1 ? untypedTo(depth - 1) : { kind: "leaf" } });

export const untyped = untypedTo(MAX_UNTYPED_DEPTH);
