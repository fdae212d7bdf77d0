// Parsing of request bodies and encoding of YAML responses: on the main thread
// if they are small, in the worker otherwise.

import type { Format } from "../../api/codec/media.ts";
import { type DecodedObject, jsonSerializer } from "../../api/codec/serializer.ts";
import { serializerOf } from "../../api/codec/serializers.ts";
import { JsonSyntaxError } from "../../api/codec/strict.ts";
import { isObject } from "../../api/equal.ts";
import { isDeeperThan, MAX_INDENTED_DEPTH, MAX_OBJECT_BYTES } from "../../api/limits.ts";
import { badRequest } from "../../api/status.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer, isUtf8 } from "../../platform/buffer.ts";
import { checkResultSize } from "./outcome.ts";
import { taskThread } from "./thread.ts";
import { isLargeBody, isLargeJson } from "./weight.ts";

/**
 * YAML up to this size takes a few milliseconds, so it stays on the main thread. YAML is 100 times
 * slower than other codecs.
 */
const INLINE_YAML_BYTES = 4 * 1024;

const strict = { strict: true } as const;

async function parse(bytes: Uint8Array, format: Format): Promise<DecodedObject> {
  const serializer = await serializerOf(format);
  try {
    return serializer.decodeObject(bytes, strict);
  } catch (error) {
    throw badRequest((error as Error).message);
  }
}

async function toYaml(json: Uint8Array): Promise<Uint8Array> {
  const { value } = jsonSerializer.decodeObject(json);
  if (isDeeperThan(value, MAX_INDENTED_DEPTH)) return json;
  return Buffer.from((await import("../../api/codec/yaml.ts")).yamlSerializer.encodeObject(value));
}

export type CodecMessage =
  | { readonly codec: "parse"; args: Parameters<typeof parse> }
  | { readonly codec: "toYaml"; args: [Uint8Array] };

export async function runCodecTask(message: CodecMessage): Promise<unknown> {
  return message.codec === "parse"
    ? checkResultSize(await parse(...message.args))
    : toYaml(...message.args);
}

const inWorker = <T>(user: string, message: CodecMessage): Promise<T> =>
  taskThread.run(
    user,
    () => message,
    () => runCodecTask(message),
  ) as Promise<T>;

/**
 * Tries to parse a YAML body as JSON, which is much faster. client-go sends server-side apply
 * patches as JSON.
 */
function asPlainJson(bytes: Uint8Array): DecodedObject | undefined {
  try {
    const parsed = isUtf8(bytes) ? jsonSerializer.decodeObject(bytes, strict) : undefined;
    return parsed?.duplicates?.length === 0 ? parsed : undefined;
  } catch (error) {
    if (error instanceof JsonSyntaxError) return undefined;
    throw error;
  }
}

/**
 * The value of a request body. Throws 400 with the parser's message.
 * @param user the requesting user's name; the worker thread has one task queue per user
 */
export async function parseBody(
  bytes: Uint8Array,
  format: Format,
  user: string,
): Promise<DecodedObject> {
  const parsed = await parseAnywhere(bytes, format, user);
  return format === "yaml" ? { ...parsed, isYaml: true } : parsed;
}

function parseAnywhere(
  bytes: Uint8Array,
  format: Format,
  user: string,
): DecodedObject | Promise<DecodedObject> {
  const isLarge = format === "json" ? isLargeJson : isLargeBody;
  if (format === "yaml" ? bytes.length <= INLINE_YAML_BYTES : !isLarge(bytes))
    return parse(bytes, format);
  const json = format === "yaml" && !isLargeJson(bytes) ? asPlainJson(bytes) : undefined;
  return json ?? inWorker(user, { codec: "parse", args: [bytes, format] });
}

/**
 * A webhook's reply, as JSON if it is an object in YAML. Upstream goes by the first character, and
 * not by the content type. Any other text is left for the JSON decoder to refuse.
 */
export async function replyAsJson(text: string): Promise<string> {
  if (/^\s*\{/.test(text)) return text;
  const parsed = await parseBody(Buffer.from(text), "yaml", "").catch(() => undefined);
  return isObject(parsed?.value) ? stringifyJson(parsed.value) : text;
}

/**
 * Converts JSON to YAML. Text that is too large or too deep for block style is returned as is,
 * being valid flow-style YAML.
 */
export async function jsonToYaml(
  parts: Uint8Array[],
  user: string,
): Promise<Uint8Array | Uint8Array[]> {
  if (parts.reduce((sum, part) => sum + part.length, 0) > MAX_OBJECT_BYTES) return parts;
  const json = Buffer.concat(parts);
  return json.length <= INLINE_YAML_BYTES
    ? toYaml(json)
    : inWorker(user, { codec: "toYaml", args: [json] });
}
