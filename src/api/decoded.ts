// What decoding JSON takes and gives, whatever the shape.

export interface DecodeOptions {
  /** A custom resource keeps the nulls that its schema does not allow, so that validation rejects them. */
  keepsNulls?: boolean;
  /** Paths from parseJsonStrict, passed on in the result's words. */
  duplicates?: readonly string[];
}

export interface Decoded {
  /** A fresh object that shares nothing with the input. */
  object: Record<string, unknown>;
  /** `unknown field "spec.foo"`, at most 100. */
  unknown: string[];
  /** `duplicate field "spec.foo"` */
  duplicates: string[];
}
