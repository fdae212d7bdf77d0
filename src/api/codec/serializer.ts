// The boundary between encoded objects and objects in memory, for the server, the client and the
// console. exact.ts describes how integers are held. serializers.ts has the other media types,
// which clients do not load.
import { stringifyJson } from "../../platform/bigint-json.ts";
import { type LongIntegerReport, parseJsonWithReport, stringifyJsonWithReport } from "./exact.ts";
import { goEscaped } from "./go-json.ts";
import { parseJsonStrict } from "./strict.ts";

export interface DecodedObject {
  /** A JSON value, whose fields `decodeJson` has not checked yet. */
  readonly value: unknown;
  /** The paths of duplicate keys. */
  readonly duplicates?: readonly string[];
  /** The YAML decoder's error message for duplicate keys. */
  readonly duplicatesMessage?: string;
  readonly isProtobuf?: boolean;
  readonly isYaml?: boolean;
}

export interface DecodeObjectOptions {
  /**
   * For a request's body: reports duplicate keys, gives Go's syntax errors, and limits depth and
   * size.
   */
  readonly strict?: boolean;
}

/** One media type. Untyped JSON is exact to 64 bits in both directions. */
export interface Serializer<Encoded extends string | Uint8Array = string | Uint8Array> {
  /** Throws for malformed input. */
  decodeObject(encoded: Encoded | Uint8Array, options?: DecodeObjectOptions): DecodedObject;
  encodeObject(object: unknown): Encoded;
}

export interface JsonSerializer extends Serializer<string> {
  decodeObject(
    encoded: string | Uint8Array,
    options?: DecodeObjectOptions,
  ): DecodedObject & LongIntegerReport;
  /** Like `encodeObject`, for a caller that must treat long integers specially. */
  encodeWithReport(object: unknown): { readonly text: string } & LongIntegerReport;
}

const utf8 = new TextDecoder();

export const jsonSerializer: JsonSerializer = {
  decodeObject(encoded, options) {
    const text = typeof encoded === "string" ? encoded : utf8.decode(encoded);
    return options?.strict ? parseJsonStrict(text) : parseJsonWithReport(text);
  },
  encodeObject: (object) => goEscaped(stringifyJson(object)),
  encodeWithReport(object) {
    const { text, hasLongIntegers } = stringifyJsonWithReport(object);
    return { text: goEscaped(text), hasLongIntegers };
  },
};
