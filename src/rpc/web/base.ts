// The base class of gRPC-Web and Connect calls, whose responses need no HTTP trailers.

import { compress } from "../grpc/compression.ts";
import { errorOfFailure } from "../grpc/protocol.ts";
import { Call, type CallSink, type Codec } from "../model/call.ts";
import type { Exchange } from "../model/exchange.ts";
import type { Peer } from "../model/peer.ts";
import { PreparedMessage, type RawMessage } from "../model/raw.ts";
import type { BoundMethod } from "../model/service.ts";
import type { StreamFailure, StreamListener } from "../model/stream.ts";
import { Code, RpcError } from "../model/types.ts";

export interface WebOptions {
  /** The maximum size of a request, in bytes. */
  maxReceiveSize: number;
  /** Compress responses of at least this many bytes, if the client accepts gzip. */
  compressFrom: number;
}

export abstract class WebCall implements StreamListener, CallSink {
  protected readonly exchange: Exchange;
  protected readonly call: Call;
  protected readonly options: WebOptions;
  /** Fails the call before its handler runs. */
  protected headerError: RpcError | undefined;
  readonly #isUnary: boolean;
  #hasBodyEnded = false;

  constructor(
    exchange: Exchange,
    fields: readonly string[],
    bound: BoundMethod,
    codec: Codec,
    peer: Peer,
    options: WebOptions,
  ) {
    this.exchange = exchange;
    this.options = options;
    this.#isUnary = bound.method.methodKind === "unary";
    this.call = new Call(bound, this, codec, peer, fields);
  }

  start(timeout: number | undefined, end: boolean): void {
    if (this.headerError) return this.call.finish(this.headerError);
    this.call.start(timeout);
    if (end) this.#endBody();
  }

  headers(_fields: string[], end: boolean): void {
    if (end) this.#endBody();
  }

  data(chunk: Uint8Array, end: boolean): void {
    if (this.call.finished) return;
    try {
      this.body(chunk);
    } catch (error) {
      return this.call.finish(
        error instanceof RpcError
          ? error
          : new RpcError(Code.Internal, String(error), { cause: error }),
      );
    }
    if (end) this.#endBody();
  }

  /** A GET has its message in the URL, and HTTP/2 may end the request in a later frame. */
  #endBody(): void {
    if (this.#hasBodyEnded || this.call.finished) return;
    this.#hasBodyEnded = true;
    this.bodyEnd();
  }

  /** The first headers of a response that has its status at the end. */
  protected headFields(contentType: string): string[] {
    const fields = [":status", "200", "content-type", contentType];
    // nginx would hold back the messages until its buffer is full.
    if (!this.#isUnary) fields.push("x-accel-buffering", "no");
    return fields;
  }

  drain(): void {
    this.call.drained();
  }

  failed(failure: StreamFailure): void {
    this.call.cancel(
      new RpcError(Code.Canceled, "the client has canceled the call", {
        cause: errorOfFailure(failure),
      }),
    );
  }

  consume(bytes: number): void {
    this.exchange.consume(bytes);
  }

  /** Compresses a message if it is large and the client accepts gzip. */
  protected frameOf(
    message: RawMessage,
    acceptsGzip: boolean,
  ): { flags: number; data: Uint8Array } {
    const prepared = message instanceof PreparedMessage;
    const data = prepared ? message.bytes : message;
    if (!acceptsGzip || data.length < this.options.compressFrom) return { flags: 0, data };
    return { flags: 1, data: prepared ? message.packed(compress) : compress(data) };
  }

  protected abstract body(chunk: Uint8Array): void;
  protected abstract bodyEnd(): void;
  abstract send(message: RawMessage): boolean;
  abstract finish(error: RpcError | undefined): void;
}
