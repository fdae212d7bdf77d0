// Encodes the parts of an OpenAPI document, and joins them without copying.

import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import type { Path } from "./operations.ts";
import { type Dialect, type Json, PATCH_NAME } from "./schemas.ts";
import { v2Document, v2PathItem } from "./v2.ts";
import { encodeV2 } from "./v2-protobuf.ts";
import { v3Document, v3PathItem } from "./v3.ts";

export interface Format {
  readonly dialect: Dialect;
  paths(paths: readonly Path[]): Uint8Array;
  /** Paths that are already path items. */
  pathItems(items: Json): Uint8Array;
  definition(name: string, schema: Json): Uint8Array;
  /** @param version of the server */
  document(
    version: string,
    paths: readonly Uint8Array[],
    definitions: readonly Uint8Array[],
  ): Uint8Array[];
}

const patchSchema: Json = { type: "object", description: "A patch of the request's content type." };

const itemsOf = (paths: readonly Path[], item: (path: Path) => Json): Json =>
  Object.fromEntries(paths.map((p) => [p.path, item(p)]));

/**
 * Serializes an object's members for concatenation, without braces and with a leading comma:
 * `,"a":1,"b":2`.
 */
const members = (object: Json): Uint8Array =>
  Buffer.from(Object.keys(object).length > 0 ? `,${stringifyJson(object).slice(1, -1)}` : "");

function withoutFirstComma(parts: readonly Uint8Array[]): Uint8Array[] {
  const [first, ...rest] = parts.filter((part) => part.length > 0);
  return first ? [first.subarray(1), ...rest] : [];
}

/**
 * A placeholder in the serialized document that is replaced by the encoded paths or definitions.
 */
const PLACEHOLDER = "\0";

function json(dialect: Dialect, item: (path: Path) => Json, frame: typeof v2Document): Format {
  return {
    dialect,
    paths: (paths) => members(itemsOf(paths, item)),
    pathItems: members,
    definition: (name, schema) => members({ [name]: schema }),
    document(version, paths, definitions) {
      const [head, middle, tail] = JSON.stringify(frame(version, PLACEHOLDER, PLACEHOLDER)).split(
        JSON.stringify(PLACEHOLDER),
      );
      return [
        Buffer.from(`${head}{`),
        ...withoutFirstComma(paths),
        Buffer.from(`}${middle}{`),
        ...withoutFirstComma([...definitions, members({ [PATCH_NAME]: patchSchema })]),
        Buffer.from(`}${tail}`),
      ];
    },
  };
}

export const v2Json = json(2, v2PathItem, v2Document);
export const v3Json = json(3, v3PathItem, v3Document);

/** Each part is a document of its own: protobuf merges messages that are concatenated. */
export const v2Protobuf: Format = {
  dialect: 2,
  paths: (paths) => encodeV2({ paths: itemsOf(paths, v2PathItem) }),
  pathItems: (paths) => encodeV2({ paths }),
  definition: (name, schema) => encodeV2({ definitions: { [name]: schema } }),
  document: (version, paths, definitions) => [
    ...paths,
    ...definitions,
    encodeV2(v2Document(version, {}, { [PATCH_NAME]: patchSchema })),
  ],
};
