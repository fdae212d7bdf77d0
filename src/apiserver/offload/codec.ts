// Parsing of request bodies and encoding of YAML responses: on the main thread
// if they are small, in the worker otherwise.
import { parseJsonInt64 } from "../../api/codec/exact.ts";
import type { Format } from "../../api/codec/media.ts";
import { JsonSyntaxError, parseJsonStrict } from "../../api/codec/strict.ts";
import { isDeeperThan, MAX_INDENTED_DEPTH, MAX_OBJECT_BYTES } from "../../api/limits.ts";
import { badRequest } from "../../api/status.ts";
import { Buffer, isUtf8 } from "../../platform/buffer.ts";
import { taskThread } from "./thread.ts";
import { isLargeBody } from "./weight.ts";

/** YAML up to this size takes a few milliseconds, so it stays on the main thread. YAML is 100 times slower than other codecs. */
const INLINE_YAML_BYTES = 4 * 1024;
/** The token limit for a YAML body. A typical manifest of the maximum size, 3 MiB, has about 500,000 tokens. */
const MAX_YAML_TOKENS = 1_000_000;

const utf8 = new TextDecoder();

export interface ParsedBody {
  readonly value: unknown;
  readonly duplicates?: readonly string[];
  /** The YAML decoder's error message for duplicate keys. */
  readonly duplicatesMessage?: string;
  readonly isProtobuf?: boolean;
}

function decodeOrBadRequest<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw badRequest((error as Error).message);
  }
}

const parseJson = (bytes: Uint8Array, preserveBigInts: boolean): ParsedBody =>
  parseJsonStrict(utf8.decode(bytes), preserveBigInts ? parseJsonInt64 : undefined);

async function parse(bytes: Uint8Array, format: Format, preserveBigInts: boolean): Promise<ParsedBody> {
  if (format === "json") {
    try {
      return parseJson(bytes, preserveBigInts);
    } catch (error) {
      if (!(error instanceof JsonSyntaxError)) throw error;
      throw badRequest(error.message);
    }
  }
  if (format === "yaml") {
    const { decodeYaml, YamlError } = await import("../../api/codec/yaml.ts");
    try {
      return decodeYaml(bytes, preserveBigInts, MAX_YAML_TOKENS);
    } catch (error) {
      if (error instanceof YamlError) throw badRequest(error.message);
      throw error;
    }
  }
  if (format === "protobuf") {
    const { builtinSchema, decodeProtobuf } = await import("../../api/codec/protobuf.ts");
    return { value: decodeOrBadRequest(() => decodeProtobuf(bytes, builtinSchema)), isProtobuf: true };
  }
  const { decodeCbor } = await import("../../api/codec/cbor.ts");
  return { value: decodeOrBadRequest(() => decodeCbor(bytes)) };
}

async function toYaml(json: Uint8Array): Promise<Uint8Array> {
  const value = parseJsonInt64(utf8.decode(json));
  if (isDeeperThan(value, MAX_INDENTED_DEPTH)) return json;
  return Buffer.from((await import("../../api/codec/yaml.ts")).encodeYaml(value));
}

export const codecTasks = { parse, toYaml };

/** A call of one of {@link codecTasks}. */
export type CodecMessage = { readonly codec: "parse"; args: Parameters<typeof parse> } | { readonly codec: "toYaml"; args: [Uint8Array] };

const inWorker = <T>(user: string, message: CodecMessage): Promise<T> => taskThread.run(user, () => message) as Promise<T>;

/** Tries to parse a YAML body as JSON, which is much faster. client-go sends server-side apply patches as JSON. */
function asPlainJson(bytes: Uint8Array, preserveBigInts: boolean): ParsedBody | undefined {
  try {
    const parsed = isUtf8(bytes) ? parseJson(bytes, preserveBigInts) : undefined;
    return parsed?.duplicates?.length === 0 ? parsed : undefined;
  } catch (error) {
    if (error instanceof JsonSyntaxError) return undefined;
    throw error;
  }
}

/**
 * The value of a request body. Throws 400 with the parser's message.
 * @param preserveBigInts keeps integers that a double would round, as BigInts
 * @param user the requesting user's name; the worker thread has one task queue per user
 */
export async function parseBody(bytes: Uint8Array, format: Format, preserveBigInts: boolean, user: string): Promise<ParsedBody> {
  if (format === "yaml" ? bytes.length <= INLINE_YAML_BYTES : !isLargeBody(bytes)) return parse(bytes, format, preserveBigInts);
  const json = format === "yaml" && !isLargeBody(bytes) ? asPlainJson(bytes, preserveBigInts) : undefined;
  return json ?? inWorker(user, { codec: "parse", args: [bytes, format, preserveBigInts] });
}

/** Converts JSON to YAML. Text that is too large or too deep for block style is returned as is, being valid flow-style YAML. */
export async function jsonToYaml(json: Uint8Array, user: string): Promise<Uint8Array> {
  if (json.length > MAX_OBJECT_BYTES) return json;
  return json.length <= INLINE_YAML_BYTES ? toYaml(json) : inWorker(user, { codec: "toYaml", args: [json] });
}
