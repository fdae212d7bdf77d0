// The server side of a gRPC call on an HTTP/2 stream.
import { binaryCodec, Call, type CallSink } from "../model/call.ts";
import { intern } from "../model/interned.ts";
import { appendHeaders, memoizeByFields } from "../model/metadata.ts";
import type { Peer } from "../model/peer.ts";
import { PreparedMessage, type RawMessage } from "../model/raw.ts";
import type { BoundMethod } from "../model/service.ts";
import type { Stream, StreamFailure, StreamListener } from "../model/stream.ts";
import { Code, RpcError } from "../model/types.ts";
import { compress, decompress, ENCODINGS, listsGzip, unsupportedEncoding } from "./compression.ts";
import { Deframer, type FrameListener, prefix } from "./framing.ts";
import { errorOfFailure, parseTimeout, statusFields } from "./protocol.ts";
import { limitedStatusFields } from "./trailer-budget.ts";

export interface GrpcOptions {
  /** The maximum size of a request, in bytes. */
  maxReceiveSize: number;
  /** Compress responses of at least this many bytes, if the client accepts gzip. */
  compressFrom: number;
}

const responseHeaders: readonly string[] = intern([
  ":status",
  "200",
  "content-type",
  "application/grpc",
]);
const okTrailers: readonly string[] = intern(["grpc-status", "0"]);

/** The gRPC headers of a request. */
interface RequestHead {
  timeout: number | undefined;
  badTimeout: boolean;
  encoding: string | undefined;
  acceptsGzip: boolean;
}

const readHead = memoizeByFields((fields): RequestHead => {
  const head: RequestHead = {
    timeout: undefined,
    badTimeout: false,
    encoding: undefined,
    acceptsGzip: false,
  };
  for (let i = 0; i < fields.length; i += 2) {
    const value = fields[i + 1]!;
    switch (fields[i]) {
      case "grpc-timeout":
        head.timeout = parseTimeout(value);
        head.badTimeout = head.timeout === undefined;
        break;
      case "grpc-encoding":
        head.encoding = value;
        break;
      case "grpc-accept-encoding":
        head.acceptsGzip = listsGzip(value);
        break;
    }
  }
  return head;
});

class GrpcServerCall implements StreamListener, CallSink, FrameListener {
  readonly #stream: Stream;
  readonly #options: GrpcOptions;
  readonly #head: RequestHead;
  readonly #deframer: Deframer;
  readonly #call: Call;
  #sentHead = false;

  constructor(
    stream: Stream,
    fields: readonly string[],
    bound: BoundMethod,
    peer: Peer,
    options: GrpcOptions,
  ) {
    this.#stream = stream;
    this.#options = options;
    this.#head = readHead(fields);
    this.#deframer = new Deframer(options.maxReceiveSize, this);
    this.#call = new Call(bound, this, binaryCodec, peer, fields);
  }

  start(end: boolean): void {
    if (this.#head.badTimeout)
      return this.#call.finish(new RpcError(Code.Internal, "malformed grpc-timeout"));
    const unsupported = unsupportedEncoding(this.#head.encoding);
    if (unsupported) return this.#call.finish(unsupported);
    this.#call.start(this.#head.timeout);
    if (end) this.#call.requestsEnd();
  }

  // The methods below implement StreamListener.

  headers(_fields: string[], end: boolean): void {
    if (end) this.#requestsEnd();
  }

  data(chunk: Uint8Array, end: boolean): void {
    if (this.#call.finished) return;
    try {
      const buffered = this.#deframer.push(chunk);
      if (buffered > 0) this.#stream.consume(buffered);
    } catch (error) {
      return this.#call.finish(error as RpcError);
    }
    if (end) this.#requestsEnd();
  }

  #requestsEnd(): void {
    if (this.#deframer.hasPartialMessage)
      this.#call.finish(new RpcError(Code.Internal, "the request ended within a message"));
    else this.#call.requestsEnd();
  }

  // These two implement FrameListener.

  get headroom(): number {
    return this.#call.headroom;
  }

  frame(flags: number, data: Uint8Array, cost: number, start: number): void {
    if (!(flags & 1)) return this.#call.message(data, cost, start);
    const { maxReceiveSize } = this.#options;
    this.#call.message(decompress(data.subarray(start), this.#head.encoding, maxReceiveSize), cost);
  }

  drain(): void {
    this.#call.drained();
  }

  failed(failure: StreamFailure): void {
    const error = errorOfFailure(failure);
    this.#call.cancel(
      new RpcError(Code.Canceled, "the client has canceled the call", { cause: error }),
    );
  }

  // The methods below implement CallSink.

  consume(bytes: number): void {
    this.#stream.consume(bytes);
  }

  #sendHead(): void {
    this.#sentHead = true;
    const { responseHeadersIfSet } = this.#call;
    const gzip = this.#compresses;
    if (!responseHeadersIfSet && !gzip) return this.#stream.sendHeaders(responseHeaders);
    const fields = [...responseHeaders];
    if (gzip) fields.push("grpc-encoding", "gzip", "grpc-accept-encoding", ENCODINGS);
    if (responseHeadersIfSet) appendHeaders(fields, responseHeadersIfSet);
    this.#stream.sendHeaders(fields);
  }

  get #compresses(): boolean {
    return this.#head.acceptsGzip && this.#options.compressFrom < Number.POSITIVE_INFINITY;
  }

  send(message: RawMessage): boolean {
    if (!this.#sentHead) this.#sendHead();
    const prepared = message instanceof PreparedMessage;
    const bytes = prepared ? message.bytes : message;
    if (bytes.length >= this.#options.compressFrom && this.#compresses) {
      const compressed = prepared ? message.packed(compress) : compress(bytes);
      return this.#stream.sendMessage(compressed, 1);
    }
    return prepared ? this.#stream.sendData(message.framed) : this.#stream.sendMessage(bytes, 0);
  }

  beginMessage(length: number): Stream {
    if (!this.#sentHead) this.#sendHead();
    this.#stream.sendData(prefix(length, 0));
    return this.#stream;
  }

  finish(error: RpcError | undefined): void {
    const { responseTrailersIfSet, responseHeadersIfSet } = this.#call;
    if (!this.#sentHead && responseHeadersIfSet) this.#sendHead();
    if (!error && this.#sentHead && !responseTrailersIfSet)
      return this.#stream.sendHeaders(okTrailers, true);
    // If nothing was sent, the status goes in the headers ("Trailers-Only").
    const fields = this.#sentHead ? [] : [...responseHeaders];
    fields.push(...(error ? limitedStatusFields(error) : okTrailers));
    if (error) appendHeaders(fields, error.metadata);
    if (responseTrailersIfSet) appendHeaders(fields, responseTrailersIfSet);
    this.#stream.sendHeaders(fields, true);
  }
}

/** Answers a request whose content-type is application/grpc. */
export function serveGrpc(
  stream: Stream,
  fields: readonly string[],
  end: boolean,
  bound: BoundMethod | undefined,
  path: string,
  isService: (name: string) => boolean,
  peer: Peer,
  options: GrpcOptions,
): StreamListener {
  if (bound) {
    const call = new GrpcServerCall(stream, fields, bound, peer, options);
    call.start(end);
    return call;
  }
  const [, service = "", method = ""] = path.split("/");
  const message = !method
    ? `malformed method name: ${JSON.stringify(path)}`
    : isService(service)
      ? `unknown method ${method} for service ${service}`
      : `unknown service ${service}`;
  stream.sendHeaders(
    [...responseHeaders, ...statusFields({ code: Code.Unimplemented, message, details: [] })],
    true,
  );
  return ignore;
}

const ignore: StreamListener = { headers() {}, data() {}, failed() {} };
