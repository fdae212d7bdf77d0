// The Connect protocol (connectrpc.com/docs/protocol): unary calls as plain
// POSTs of protobuf or JSON, streams as enveloped messages.

import { Buffer } from "../../platform/buffer.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { decompress, listsGzip, unsupportedEncoding } from "../grpc/compression.ts";
import { Deframer, prefix, tooLarge } from "../grpc/framing.ts";
import { binaryCodec, type Codec } from "../model/call.ts";
import type { Exchange } from "../model/exchange.ts";
import { fieldValue } from "../model/fields.ts";
import { ErrorCode } from "../model/http2-errors.ts";
import { appendHeaders, encodeBinary } from "../model/metadata.ts";
import type { Peer } from "../model/peer.ts";
import type { RawMessage } from "../model/raw.ts";
import type { BoundMethod } from "../model/service.ts";
import type { StreamListener } from "../model/stream.ts";
import { Code, RpcError } from "../model/types.ts";
import { WebCall, type WebOptions } from "./base.ts";
import { jsonCodecOf } from "./connect-json.ts";

const protoCodec: Codec = { ...binaryCodec, decodeErrorCode: Code.InvalidArgument };

/** Each code's name, and its HTTP status in a unary response. */
const codes: Record<Code, [name: string, status: number]> = {
  [Code.OK]: ["ok", 200],
  [Code.Canceled]: ["canceled", 499],
  [Code.Unknown]: ["unknown", 500],
  [Code.InvalidArgument]: ["invalid_argument", 400],
  [Code.DeadlineExceeded]: ["deadline_exceeded", 504],
  [Code.NotFound]: ["not_found", 404],
  [Code.AlreadyExists]: ["already_exists", 409],
  [Code.PermissionDenied]: ["permission_denied", 403],
  [Code.ResourceExhausted]: ["resource_exhausted", 429],
  [Code.FailedPrecondition]: ["failed_precondition", 400],
  [Code.Aborted]: ["aborted", 409],
  [Code.OutOfRange]: ["out_of_range", 400],
  [Code.Unimplemented]: ["unimplemented", 501],
  [Code.Internal]: ["internal", 500],
  [Code.Unavailable]: ["unavailable", 503],
  [Code.DataLoss]: ["data_loss", 500],
  [Code.Unauthenticated]: ["unauthenticated", 401],
};

const END_STREAM = 2;
const json = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
const errorOf = ({ code, message, details }: RpcError) => ({
  code: codes[code][0],
  ...(message ? { message } : {}),
  ...(details.length > 0
    ? { details: details.map(({ type, value }) => ({ type, value: encodeBinary(value) })) }
    : {}),
});

const codecOf = (contentType: string, { method }: BoundMethod): Codec =>
  contentType.includes("json") ? jsonCodecOf(method) : protoCodec;

/** Validates the headers that all Connect requests share. */
function validateHeaders(fields: readonly string[]): RpcError | undefined {
  const version = fieldValue(fields, "connect-protocol-version");
  if (version !== undefined && version !== "1") {
    return new RpcError(
      Code.InvalidArgument,
      `connect-protocol-version must be "1": got ${JSON.stringify(version)}`,
    );
  }
  const timeout = fieldValue(fields, "connect-timeout-ms");
  if (timeout === undefined || /^\d{1,10}$/.test(timeout)) return undefined;
  return new RpcError(
    Code.InvalidArgument,
    `protocol error: invalid timeout ${JSON.stringify(timeout)}`,
  );
}

function timeoutOf(fields: readonly string[]): number | undefined {
  const value = fieldValue(fields, "connect-timeout-ms");
  return value === undefined ? undefined : Number(value);
}

/** A unary call: each body is one message. */
export class ConnectUnaryCall extends WebCall {
  readonly timeout: number | undefined;
  readonly #contentType: string;
  readonly #encoding: string | undefined;
  readonly #acceptsGzip: boolean;
  readonly #parts: Uint8Array[] = [];
  #size = 0;
  #response: RawMessage | undefined;
  #hasBegunBody = false;

  /** @param body overrides the content type and encoding, for a GET */
  constructor(
    exchange: Exchange,
    fields: readonly string[],
    bound: BoundMethod,
    peer: Peer,
    options: WebOptions,
    body: { contentType: string; encoding: string | undefined } = {
      contentType: fieldValue(fields, "content-type")!,
      encoding: fieldValue(fields, "content-encoding"),
    },
  ) {
    super(exchange, fields, bound, codecOf(body.contentType, bound), peer, options);
    this.#contentType = body.contentType;
    this.#encoding = body.encoding;
    this.#acceptsGzip = listsGzip(fieldValue(fields, "accept-encoding"));
    this.headerError = validateHeaders(fields);
    this.timeout = this.headerError ? undefined : timeoutOf(fields);
  }

  protected body(chunk: Uint8Array): void {
    this.#size += chunk.length;
    if (this.#size > this.options.maxReceiveSize)
      throw tooLarge(this.#size, this.options.maxReceiveSize);
    this.exchange.consume(chunk.length);
    this.#parts.push(copyBytes(chunk));
  }

  protected bodyEnd(): void {
    // Avoid a copy for the usual single chunk.
    const body =
      this.#parts.length === 1 ? this.#parts[0]! : new Uint8Array(Buffer.concat(this.#parts));
    const compressed = this.#encoding !== undefined && this.#encoding !== "identity";
    try {
      this.call.message(
        compressed ? decompress(body, this.#encoding, this.options.maxReceiveSize) : body,
        0,
      );
    } catch (error) {
      return this.call.finish(error as RpcError);
    }
    this.call.requestsEnd();
  }

  send(message: RawMessage): boolean {
    this.#response = message;
    return true;
  }

  beginMessage(length: number): Exchange {
    this.#hasBegunBody = true;
    this.#sendHead(length, 0, undefined);
    return this.exchange;
  }

  finish(error: RpcError | undefined): void {
    if (this.#hasBegunBody)
      return error ? this.exchange.reset(ErrorCode.INTERNAL_ERROR) : this.exchange.end();
    const { flags, data: body } = error
      ? { flags: 0, data: json(errorOf(error)) }
      : this.frameOf(this.#response!, this.#acceptsGzip);
    this.#sendHead(body.length, flags, error);
    this.exchange.sendData(body, true);
  }

  #sendHead(length: number, flags: number, error: RpcError | undefined): void {
    const fields = [
      ":status",
      String(error ? codes[error.code][1] : 200),
      "content-type",
      error ? "application/json" : this.#contentType,
    ];
    fields.push("content-length", String(length));
    if (flags) fields.push("content-encoding", "gzip");
    const { responseHeadersIfSet, responseTrailersIfSet } = this.call;
    if (responseHeadersIfSet) appendHeaders(fields, responseHeadersIfSet);
    for (const headers of [responseTrailersIfSet, error?.metadata]) {
      for (const [name, value] of headers ?? []) fields.push(`trailer-${name}`, value);
    }
    this.exchange.sendHeaders(fields);
  }
}

/**
 * A streaming call: messages are enveloped, and the response's last envelope carries the status.
 */
export class ConnectStreamCall extends WebCall {
  readonly timeout: number | undefined;
  readonly #contentType: string;
  readonly #deframer: Deframer;
  readonly #acceptsGzip: boolean;
  #sentHead = false;

  constructor(
    exchange: Exchange,
    fields: readonly string[],
    bound: BoundMethod,
    peer: Peer,
    options: WebOptions,
  ) {
    const contentType = fieldValue(fields, "content-type")!;
    super(exchange, fields, bound, codecOf(contentType, bound), peer, options);
    this.#contentType = contentType;
    this.headerError = validateHeaders(fields);
    this.timeout = this.headerError ? undefined : timeoutOf(fields);
    this.#acceptsGzip =
      options.compressFrom < Number.POSITIVE_INFINITY &&
      listsGzip(fieldValue(fields, "connect-accept-encoding"));
    const encoding = fieldValue(fields, "connect-content-encoding");
    this.headerError ??= unsupportedEncoding(encoding);
    const frame = (flags: number, data: Uint8Array, cost: number) =>
      this.call.message(
        flags & 1 ? decompress(data, encoding, options.maxReceiveSize) : data,
        cost,
      );
    this.#deframer = new Deframer(options.maxReceiveSize, { frame });
  }

  protected body(chunk: Uint8Array): void {
    const buffered = this.#deframer.push(chunk);
    if (buffered > 0) this.exchange.consume(buffered);
  }

  protected bodyEnd(): void {
    if (this.#deframer.hasPartialMessage)
      this.call.finish(new RpcError(Code.InvalidArgument, "the request ended within a message"));
    else this.call.requestsEnd();
  }

  send(message: RawMessage): boolean {
    this.#sendHeadersOnce();
    const { flags, data } = this.frameOf(message, this.#acceptsGzip);
    return this.exchange.sendData(data, false, prefix(data.length, flags));
  }

  finish(error: RpcError | undefined): void {
    this.#sendHeadersOnce();
    const metadata: Record<string, string[]> = {};
    for (const headers of [this.call.responseTrailersIfSet, error?.metadata])
      for (const [name, value] of headers ?? []) metadata[name] = [value];
    const end = json({
      ...(error ? { error: errorOf(error) } : {}),
      ...(Object.keys(metadata).length > 0 ? { metadata } : {}),
    });
    this.exchange.sendData(end, true, prefix(end.length, END_STREAM));
  }

  #sendHeadersOnce(): void {
    if (this.#sentHead) return;
    this.#sentHead = true;
    const fields = this.headFields(this.#contentType);
    if (this.#acceptsGzip) fields.push("connect-content-encoding", "gzip");
    if (this.call.responseHeadersIfSet) appendHeaders(fields, this.call.responseHeadersIfSet);
    this.exchange.sendHeaders(fields);
  }
}

/**
 * Serves a unary call whose request is in the query of a GET. This makes methods without side
 * effects cacheable.
 */
export function connectGet(
  exchange: Exchange,
  fields: readonly string[],
  query: URLSearchParams,
  bound: BoundMethod,
  peer: Peer,
  options: WebOptions,
): StreamListener | undefined {
  const encoding = query.get("encoding");
  if (encoding !== "proto" && encoding !== "json") return undefined;
  const text = query.get("message") ?? "";
  const message =
    query.get("base64") === "1" ? Buffer.from(text, "base64url") : Buffer.from(text, "utf8");
  const body = {
    contentType: `application/${encoding}`,
    encoding: query.get("compression") ?? undefined,
  };
  const call = new ConnectUnaryCall(exchange, fields, bound, peer, options, body);
  call.start(call.timeout, false);
  call.data(new Uint8Array(message), true);
  return call;
}
