// Serves calls like grpc-gateway v1: a POST with the request in JSON, and a JSON response. A stream
// is a sequence of values, with one {"result": …} line per response.

import {
  type Json,
  JsonIncomplete,
  JsonReader,
  JsonSyntaxError,
} from "../../../api/codec/json-syntax.ts";
import { tooLarge } from "../../grpc/framing.ts";
import { parseTimeout } from "../../grpc/protocol.ts";
import { binaryCodec } from "../../model/call.ts";
import type { Exchange } from "../../model/exchange.ts";
import { fieldValue } from "../../model/fields.ts";
import type { Peer } from "../../model/peer.ts";
import { PreparedMessage, type RawMessage } from "../../model/raw.ts";
import type { BoundMethod } from "../../model/service.ts";
import type { StreamListener } from "../../model/stream.ts";
import { Code, RpcError } from "../../model/types.ts";
import { WebCall, type WebOptions } from "../base.ts";
import { JsonError, messageFromJson, messageToJson } from "./message.ts";
import type { Gateway } from "./routes.ts";

/** The HTTP status that goes with a code, and its text. */
const statusOf: Record<Code, readonly [status: number, text: string]> = {
  [Code.OK]: [200, "OK"],
  [Code.Canceled]: [408, "Request Timeout"],
  [Code.Unknown]: [500, "Internal Server Error"],
  [Code.InvalidArgument]: [400, "Bad Request"],
  [Code.DeadlineExceeded]: [504, "Gateway Timeout"],
  [Code.NotFound]: [404, "Not Found"],
  [Code.AlreadyExists]: [409, "Conflict"],
  [Code.PermissionDenied]: [403, "Forbidden"],
  [Code.ResourceExhausted]: [429, "Too Many Requests"],
  [Code.FailedPrecondition]: [412, "Precondition Failed"],
  [Code.Aborted]: [409, "Conflict"],
  [Code.OutOfRange]: [400, "Bad Request"],
  [Code.Unimplemented]: [501, "Not Implemented"],
  [Code.Internal]: [500, "Internal Server Error"],
  [Code.Unavailable]: [503, "Service Unavailable"],
  [Code.DataLoss]: [500, "Internal Server Error"],
  [Code.Unauthenticated]: [401, "Unauthorized"],
};

const jsonType = ["content-type", "application/json"];
const textType = ["content-type", "text/plain; charset=utf-8"];
const METADATA = "grpc-metadata-";
const CLOSE_BRACE = 125;
const encode = (text: string) => new TextEncoder().encode(text);
const invalid = (error: Error) =>
  new RpcError(Code.InvalidArgument, error.message, { cause: error });

/** Answers a request at a path of the gateway. */
export function serveGateway(
  exchange: Exchange,
  fields: readonly string[],
  end: boolean,
  request: { method: string; path: string },
  gateway: Gateway,
  methods: ReadonlyMap<string, BoundMethod>,
  peer: Peer,
  options: WebOptions,
): StreamListener {
  const denyReason = gateway.refusal?.(peer);
  if (denyReason !== undefined) return sendText(exchange, 400, `${denyReason}\n`);
  const method = gateway.route(request.path.split("?", 1)[0]!);
  const bound = method && methods.get(method);
  if (!bound) return sendText(exchange, 404, "Not Found\n");
  if (request.method !== "POST") return sendText(exchange, 405, "Method Not Allowed\n");
  // Drop the client certificate, so that only a token authenticates. Upstream's gateway is a proxy,
  // which does not forward certificates.
  const caller: Peer = {
    address: peer.address,
    certificate: undefined,
    certificateError: undefined,
  };
  const clientStreaming =
    bound.method.methodKind === "client_streaming" || bound.method.methodKind === "bidi_streaming";
  const call = new GatewayCall(
    exchange,
    metadataOf(fields),
    bound,
    caller,
    options,
    clientStreaming,
  );
  call.begin(fieldValue(fields, "grpc-timeout"), end);
  return call;
}

function sendText(exchange: Exchange, status: number, text: string): StreamListener {
  const body = encode(text);
  exchange.sendHeaders([
    ":status",
    String(status),
    ...textType,
    "content-length",
    String(body.length),
  ]);
  exchange.sendData(body, true);
  return { headers() {}, data: (chunk) => exchange.consume(chunk.length), failed() {} };
}

/** Extracts gRPC metadata from the HTTP headers. */
function metadataOf(fields: readonly string[]): string[] {
  const metadata: string[] = [];
  for (let i = 0; i < fields.length; i += 2) {
    const name = fields[i]!;
    if (name === "authorization") metadata.push(name, fields[i + 1]!);
    else if (name.startsWith(METADATA)) metadata.push(name.slice(METADATA.length), fields[i + 1]!);
  }
  return metadata;
}

class GatewayCall extends WebCall {
  readonly #bound: BoundMethod;
  /** The method is client-streaming. */
  readonly #clientStreaming: boolean;
  readonly #unary: boolean;
  readonly #utf8 = new TextDecoder();
  #text = "";
  #size = 0;
  #requests = 0;
  /** The rest of the body is ignored. */
  #discarding = false;
  /** The request was malformed, so the error is sent in unary form. */
  #malformed = false;
  #response: string | undefined;
  #sentHead = false;

  constructor(
    exchange: Exchange,
    metadata: readonly string[],
    bound: BoundMethod,
    peer: Peer,
    options: WebOptions,
    clientStreaming: boolean,
  ) {
    super(exchange, metadata, bound, binaryCodec, peer, options);
    this.#bound = bound;
    this.#clientStreaming = clientStreaming;
    this.#unary = bound.method.methodKind === "unary";
  }

  begin(timeout: string | undefined, end: boolean): void {
    const limit = timeout === undefined ? undefined : parseTimeout(timeout);
    if (timeout === undefined || limit !== undefined) return this.start(limit, end);
    this.#malformed = true;
    this.call.finish(new RpcError(Code.InvalidArgument, `invalid grpc-timeout: ${timeout}`));
  }

  protected body(chunk: Uint8Array): void {
    this.exchange.consume(chunk.length);
    if (this.#discarding) return;
    this.#size += chunk.length;
    // Allow for base64, which is a third larger.
    const max = 2 * this.options.maxReceiveSize;
    if (this.#size > max) throw tooLarge(this.#size, max);
    this.#text += this.#utf8.decode(chunk, { stream: true });
    if (this.#clientStreaming && chunk.includes(CLOSE_BRACE)) this.#read(false);
  }

  protected bodyEnd(): void {
    this.#text += this.#utf8.decode();
    if (!this.#discarding) this.#read(true);
    if (!this.call.finished) this.call.requestsEnd();
  }

  /** Delivers the complete requests in the buffered text. */
  #read(atEof: boolean): void {
    const reader = new JsonReader(this.#text);
    let read = 0;
    try {
      while (!reader.atEnd && !this.call.finished) {
        this.#request(reader.value(atEof));
        read = reader.offset;
        // Like grpc-gateway, ignore anything after a single request.
        if (!this.#clientStreaming) break;
      }
      if (atEof && !this.#clientStreaming && this.#requests === 0) this.#request(null);
    } catch (error) {
      if (!(error instanceof JsonError || error instanceof JsonSyntaxError)) throw error;
      if (atEof || !(error instanceof JsonIncomplete)) this.#onMalformedJson(error);
    }
    this.#text = this.#text.slice(read);
    // The size limit applies to each request.
    this.#size = this.#text.length;
  }

  #request(json: Json): void {
    const { input } = this.#bound.method;
    const message = binaryCodec.encode(input, messageFromJson(input, json));
    const { maxReceiveSize } = this.options;
    if (message.length > maxReceiveSize)
      return this.call.finish(tooLarge(message.length, maxReceiveSize));
    this.#requests++;
    this.call.message(message, 0);
  }

  #onMalformedJson(error: Error): void {
    this.#discarding = true;
    // In a running stream, malformed input counts as EOF.
    if (this.#requests > 0) return this.call.requestsEnd();
    this.#malformed = true;
    this.call.finish(
      this.#clientStreaming
        ? new RpcError(Code.Unknown, error.message, { cause: error })
        : invalid(error),
    );
  }

  send(message: RawMessage): boolean {
    const { output } = this.#bound.method;
    const json = messageToJson(
      output,
      binaryCodec.decode(output, message instanceof PreparedMessage ? message.bytes : message),
    );
    if (this.#unary) {
      this.#response = json;
      return true;
    }
    this.#sendHeadersOnce(200);
    return this.exchange.sendData(encode(`{"result":${json}}\n`));
  }

  finish(error: RpcError | undefined): void {
    if (this.#unary || this.#malformed) return this.#finishUnary(error);
    if (!error) {
      this.#sendHeadersOnce(200);
      return this.exchange.end();
    }
    const [status, text] = statusOf[error.code];
    this.#sendHeadersOnce(status);
    const streamError = {
      grpc_code: error.code,
      http_code: status,
      message: error.message,
      http_status: text,
    };
    this.exchange.sendData(encode(JSON.stringify({ error: streamError })), true);
  }

  #finishUnary(error: RpcError | undefined): void {
    const text = error
      ? JSON.stringify({ error: error.message, message: error.message, code: error.code })
      : this.#response!;
    const body = encode(text);
    this.#sendHeadersOnce(error ? statusOf[error.code][0] : 200, [
      "content-length",
      String(body.length),
    ]);
    this.exchange.sendData(body, true);
  }

  #sendHeadersOnce(status: number, extraHeaders: readonly string[] = []): void {
    if (this.#sentHead) return;
    this.#sentHead = true;
    this.exchange.sendHeaders([":status", String(status), ...jsonType, ...extraHeaders]);
  }
}
