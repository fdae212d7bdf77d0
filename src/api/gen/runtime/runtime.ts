// Generated from proto/ by scripts/generate.ts. Do not edit.

/** Identifies the schema of an object. */
export interface TypeMeta {
  /** The group and version, such as apps/v1. */
  apiVersion: string;
  /** Such as Pod. */
  kind: string;
}

/** An embedded object of any kind. */
export type RawExtension = unknown;

/** The envelope of an object in protobuf encoding. */
export interface Unknown {
  /** The object's apiVersion and kind. */
  typeMeta: TypeMeta;
  /** The encoded object. */
  raw: string;
  /** The compression of raw; empty for none. */
  contentEncoding: string;
  /** The media type of raw. */
  contentType: string;
}
