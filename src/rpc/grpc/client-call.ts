// The client side of a gRPC call on an HTTP/2 stream.
import type { DescMethod, Message } from "@bufbuild/protobuf";
import type { Timer } from "../../platform/time/clock.ts";
import { ErrorCode } from "../model/http2-errors.ts";
import { appendHeaders, toHeaders } from "../model/metadata.ts";
import { create, toBinary } from "../model/protobuf.ts";
import { methodPath } from "../model/service.ts";
import type { Stream, StreamFailure, StreamListener } from "../model/stream.ts";
import { type CallOptions, Code, RpcError } from "../model/types.ts";
import type { Channel, PendingCall } from "../transport/channel.ts";
import { compress, decompress, ENCODINGS } from "./compression.ts";
import { Deframer, type FrameListener, tooLargeToSend } from "./framing.ts";
import {
  codeOfHttpStatus,
  DEFAULT_MAX_MESSAGE,
  errorOfFailure,
  errorOfTrailers,
  formatTimeout,
} from "./protocol.ts";

export interface ResponseListener<T = Message> {
  message(message: T, cost: number): void;
  /** Called once, last. `error` is undefined for status OK. */
  end(error: RpcError | undefined): void;
}

export class GrpcClientCall<T = Message> implements StreamListener, PendingCall, FrameListener {
  readonly waitForReady: boolean;
  readonly #channel: Channel;
  readonly #method: DescMethod;
  readonly #options: CallOptions;
  readonly #listener: ResponseListener<T>;
  readonly #decode: (bytes: Uint8Array) => T;
  readonly #deframer: Deframer;
  readonly #maxSize: number;
  readonly #deadline: number | undefined;
  #stream: Stream | undefined;
  #timer: Timer | undefined;
  #abort: (() => void) | undefined;
  #status = "";
  #encoding: string | undefined;
  #done = false;
  #retried = false;
  /**
   * Requests queued before the stream opened. If the request stream is already complete, they are
   * kept for a transparent retry.
   */
  #requests: Uint8Array[] = [];
  #requestsEnded = false;
  #drained: (() => void) | undefined;

  /** @param decode decodes a response, and may retain the bytes */
  constructor(
    channel: Channel,
    method: DescMethod,
    options: CallOptions,
    listener: ResponseListener<T>,
    decode: (bytes: Uint8Array) => T,
  ) {
    this.#channel = channel;
    this.#method = method;
    this.#options = options;
    this.#listener = listener;
    this.#decode = decode;
    this.waitForReady = options.waitForReady === true;
    this.#maxSize = channel.options.maxReceiveSize ?? DEFAULT_MAX_MESSAGE;
    this.#deframer = new Deframer(this.#maxSize, this);
    this.#deadline =
      options.timeout === undefined ? undefined : channel.clock.elapsed() + options.timeout;
  }

  start(): void {
    if (this.#done) return;
    const { signal, timeout } = this.#options;
    if (signal?.aborted) return this.#end(aborted(signal));
    if (signal) {
      this.#abort = () => this.cancel(aborted(signal));
      signal.addEventListener("abort", this.#abort, { once: true });
    }
    if (timeout !== undefined) {
      const expire = () =>
        this.cancel(new RpcError(Code.DeadlineExceeded, "context deadline exceeded"));
      this.#timer = this.#channel.clock.after(timeout, expire);
    }
    this.#channel.start(this);
  }

  /** Fails the call locally and resets its stream. */
  cancel(error: RpcError): void {
    if (this.#done) return;
    this.#channel.cancelPending(this);
    this.#stream?.reset(ErrorCode.CANCEL);
    this.#end(error);
  }

  /** Sends a request, which may be encoded already. Returns a promise under backpressure. */
  send(request: Message | Uint8Array): Promise<void> | undefined {
    if (this.#done) return undefined;
    const bytes =
      request instanceof Uint8Array
        ? request
        : toBinary(this.#method.input, create(this.#method.input, request));
    const { maxSendSize = Number.POSITIVE_INFINITY } = this.#channel.options;
    if (bytes.length > maxSendSize) {
      this.cancel(tooLargeToSend(bytes.length, maxSendSize));
      return undefined;
    }
    if (!this.#stream) {
      this.#requests.push(bytes);
      return undefined;
    }
    if (this.#write(this.#stream, bytes, false)) return undefined;
    return new Promise((resolve) => {
      this.#drained = resolve;
    });
  }

  endRequests(): void {
    this.#requestsEnded = true;
    this.#stream?.end();
  }

  get done(): boolean {
    return this.#done;
  }

  /** Returns flow control credit for responses that the caller has read. */
  consume(bytes: number): void {
    this.#stream?.consume(bytes);
  }

  #write(stream: Stream, message: Uint8Array, end: boolean): boolean {
    if (message.length >= (this.#channel.options.compressFrom ?? Number.POSITIVE_INFINITY)) {
      const compressed = compress(message);
      return stream.sendMessage(compressed, 1, end);
    }
    return stream.sendMessage(message, 0, end);
  }

  // The methods below implement PendingCall.

  open(open: (fields: readonly string[], end: boolean, listener: StreamListener) => Stream): void {
    let stream: Stream;
    try {
      stream = open(this.#fields(), false, this);
    } catch (error) {
      return this.#end(new RpcError(Code.Internal, (error as Error).message, { cause: error }));
    }
    this.#stream = stream;
    const last = this.#requests.length - 1;
    this.#requests.forEach((request, i) => {
      this.#write(stream, request, this.#requestsEnded && i === last);
    });
    if (this.#requestsEnded && last < 0) stream.end();
    if (!this.#requestsEnded) this.#requests = [];
  }

  onUnavailable(error: RpcError): void {
    this.#end(error);
  }

  #fields(): string[] {
    const { options, authority } = this.#channel;
    const fields = [
      ":method",
      "POST",
      ":scheme",
      options.tls ? "https" : "http",
      ":path",
      methodPath(this.#method),
    ];
    fields.push(
      ":authority",
      authority,
      "content-type",
      "application/grpc",
      "te",
      "trailers",
      "user-agent",
      "grpc-kubun/0.1",
    );
    fields.push("grpc-accept-encoding", ENCODINGS);
    if (options.compressFrom !== undefined) fields.push("grpc-encoding", "gzip");
    if (this.#deadline !== undefined)
      fields.push("grpc-timeout", formatTimeout(this.#deadline - this.#channel.clock.elapsed()));
    if (options.headers) appendHeaders(fields, options.headers);
    if (this.#options.headers) appendHeaders(fields, this.#options.headers);
    return fields;
  }

  // The methods below implement StreamListener.

  headers(fields: readonly string[], end: boolean): void {
    if (this.#status === "") {
      this.#status = fields[1]!;
      if (this.#readHead(fields, end)) return;
    }
    if (!end) return;
    const error = this.#deframer.hasPartialMessage
      ? new RpcError(Code.Internal, "the response ended within a message")
      : undefined;
    this.#finish(error ?? errorOfTrailers(fields, this.#status, () => toHeaders(fields)));
  }

  /** Returns true if the headers are not a gRPC response, in which case the call has failed. */
  #readHead(fields: readonly string[], end: boolean): boolean {
    let contentType = "";
    for (let i = 0; i < fields.length; i += 2) {
      if (fields[i] === "content-type") contentType = fields[i + 1]!;
      else if (fields[i] === "grpc-encoding") this.#encoding = fields[i + 1];
    }
    this.#options.onHeaders?.(toHeaders(fields));
    if (end || (this.#status === "200" && contentType.startsWith("application/grpc"))) return false;
    const code = this.#status === "200" ? Code.Unknown : codeOfHttpStatus(this.#status);
    this.#finish(
      new RpcError(
        code,
        `unexpected HTTP status ${this.#status} with content-type ${JSON.stringify(contentType)}`,
      ),
    );
    return true;
  }

  data(chunk: Uint8Array, end: boolean): void {
    try {
      const buffered = this.#deframer.push(chunk);
      if (buffered > 0) this.#stream?.consume(buffered);
    } catch (error) {
      const failure =
        error instanceof RpcError
          ? error
          : new RpcError(Code.Internal, `grpc: error unmarshalling: ${error}`, { cause: error });
      return this.cancel(failure);
    }
    if (end) this.#finish(new RpcError(Code.Internal, "the response ended without trailers"));
  }

  // This method implements FrameListener.

  frame(flags: number, data: Uint8Array, cost: number): void {
    if (this.#done) return;
    const bytes = flags & 1 ? decompress(data, this.#encoding, this.#maxSize) : data;
    this.#listener.message(this.#decode(bytes), cost);
  }

  drain(): void {
    const resume = this.#drained;
    this.#drained = undefined;
    resume?.();
  }

  failed(failure: StreamFailure): void {
    this.#stream = undefined;
    const retry = failure.unprocessed && !this.#retried && this.#requestsEnded && !this.#done;
    if (!retry) return this.#end(errorOfFailure(failure));
    this.#retried = true;
    this.#channel.start(this);
  }

  /** The response is complete, so any unsent requests are dropped. */
  #finish(error: RpcError | undefined): void {
    this.#stream?.reset(ErrorCode.NO_ERROR);
    this.#end(error);
  }

  #end(error: RpcError | undefined): void {
    if (this.#done) return;
    this.#done = true;
    this.#timer?.cancel();
    if (this.#abort) this.#options.signal?.removeEventListener("abort", this.#abort);
    this.#requests = [];
    this.drain();
    this.#listener.end(error);
  }
}

function aborted(signal: AbortSignal): RpcError {
  const { reason } = signal;
  if (reason instanceof RpcError) return reason;
  if (reason instanceof DOMException && reason.name === "TimeoutError") {
    return new RpcError(Code.DeadlineExceeded, "context deadline exceeded", { cause: reason });
  }
  return new RpcError(Code.Canceled, "context canceled", { cause: reason });
}
