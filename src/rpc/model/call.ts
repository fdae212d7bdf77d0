// The protocol-independent server side of a call: decodes requests, runs the handler, and sends
// responses and a status.

import type { DescMessage, Message } from "@bufbuild/protobuf";
import { errorMessage } from "../../platform/errors.ts";
import { logger } from "../../platform/log.ts";
import type { Timer } from "../../platform/time/clock.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import type { Exchange } from "./exchange.ts";
import { LongMessage } from "./long-message.ts";
import { toHeaders } from "./metadata.ts";
import type { Peer } from "./peer.ts";
import { create, fromBinary, toBinary } from "./protobuf.ts";
import { MessageQueue } from "./queue.ts";
import {
  PreparedMessage,
  type RawCall,
  type RawListener,
  type RawMessage,
  RawMethod,
} from "./raw.ts";
import type { BoundMethod } from "./service.ts";
import { Code, type HandlerContext, RpcError } from "./types.ts";

const log = logger("rpc");

export interface Codec {
  decode(desc: DescMessage, bytes: Uint8Array): Message;
  encode(desc: DescMessage, message: Message): Uint8Array;
  /** Whether the encoding is binary protobuf. */
  readonly binary: boolean;
  /** The status code for a request that cannot be decoded. */
  readonly decodeErrorCode: Code;
}

export const binaryCodec: Codec = {
  decode: (desc, bytes) => fromBinary(desc, bytes),
  encode: (desc, message) => toBinary(desc, message),
  binary: true,
  decodeErrorCode: Code.Internal,
};

/** The protocol that sends a call's responses. */
export interface CallSink {
  /**
   * Returns false under backpressure, until drained(). Only a binary codec passes a
   * PreparedMessage.
   */
  send(message: RawMessage): boolean;
  /**
   * Begins an uncompressed message, and returns where to send its bytes. Returns undefined if the
   * protocol needs the message whole.
   */
  beginMessage?(length: number): Pick<Exchange, "sendData"> | undefined;
  /** Sends the status. Called once, last. */
  finish(error: RpcError | undefined): void;
  /** Returns flow control credit for a request that the handler has consumed. */
  consume(bytes: number): void;
}

/** A fast reader of a long message would otherwise keep the event loop to itself. */
const CHUNKS_PER_TURN = 16;

type Unary = (request: Message, context: HandlerContext) => unknown;
type Streaming = (requests: Message | AsyncIterable<Message>, context: HandlerContext) => unknown;

/** Runs one call; also the context that its handler gets. */
export class Call implements HandlerContext, RawCall {
  readonly #bound: BoundMethod;
  readonly #sink: CallSink;
  readonly #codec: Codec;
  readonly #peer: Peer;
  readonly #fields: readonly string[];
  #requestHeaders: Headers | undefined;
  #responseHeaders: Headers | undefined;
  #responseTrailers: Headers | undefined;
  #abort: AbortController | undefined;
  #reason: RpcError | undefined;
  #deadline: Timer | undefined;
  #request: Message | undefined;
  #queue: MessageQueue<Message> | undefined;
  #raw: RawListener | undefined;
  #requests = 0;
  #output: AsyncIterator<unknown> | undefined;
  #drained: (() => void) | undefined;
  #finished = false;
  /** Set only if calls are timed. */
  #startedAt = 0;

  constructor(
    bound: BoundMethod,
    sink: CallSink,
    codec: Codec,
    peer: Peer,
    fields: readonly string[],
  ) {
    this.#bound = bound;
    this.#sink = sink;
    this.#codec = codec;
    this.#peer = peer;
    this.#fields = fields;
  }

  /** Starts a client-streaming handler. Other handlers start when their request has arrived. */
  start(timeout: number | undefined): void {
    const { method, handle, stats } = this.#bound;
    stats.started++;
    if (stats.times) this.#startedAt = performance.now();
    if (timeout !== undefined) {
      const expire = () =>
        this.cancel(new RpcError(Code.DeadlineExceeded, "context deadline exceeded"), true);
      this.#deadline = this.#bound.clock.after(timeout, expire);
    }
    if (!handle)
      return this.finish(new RpcError(Code.Unimplemented, `method ${method.name} not implemented`));
    if (handle instanceof RawMethod) {
      this.#guarded(() => {
        this.#raw = handle.open(this);
      });
      return;
    }
    if (!this.#isClientStreaming) return;
    this.#queue = new MessageQueue(
      (cost) => this.#sink.consume(cost),
      () => {},
    );
    this.#run(this.#queue);
  }

  get #isClientStreaming(): boolean {
    const { methodKind } = this.#bound.method;
    return methodKind === "client_streaming" || methodKind === "bidi_streaming";
  }

  get finished(): boolean {
    return this.#finished;
  }

  /** The spare bytes that the handler would like before each request. See `RawListener`. */
  get headroom(): number {
    return this.#codec.binary ? (this.#raw?.headroom ?? 0) : 0;
  }

  /** @param start where the message begins in `bytes`: 0, or `headroom` */
  message(bytes: Uint8Array, cost: number, start = 0): void {
    if (this.#finished) return;
    const { stats } = this.#bound;
    stats.received++;
    stats.receivedBytes += bytes.length - start;
    if (this.#raw) return this.#rawMessage(this.#raw, bytes, cost, start);
    let request: Message;
    try {
      request = this.#codec.decode(this.#bound.method.input, bytes);
    } catch (error) {
      return this.finish(this.#unmarshalError(error));
    }
    if (this.#queue) return this.#queue.push(request, cost);
    this.#sink.consume(cost);
    if (this.#request) return this.finish(tooManyRequestsError());
    this.#request = request;
  }

  #rawMessage(listener: RawListener, bytes: Uint8Array, cost: number, start: number): void {
    this.#sink.consume(cost);
    if (++this.#requests > 1 && !this.#isClientStreaming)
      return this.finish(tooManyRequestsError());
    const { input } = this.#bound.method;
    let request = bytes;
    if (!this.#codec.binary) {
      try {
        request = binaryCodec.encode(input, this.#codec.decode(input, bytes));
      } catch (error) {
        return this.finish(this.#unmarshalError(error));
      }
    }
    this.#guarded(() => listener.message(request, start));
  }

  #unmarshalError(error: unknown): RpcError {
    const message = `grpc: error unmarshalling request: ${(error as Error).message}`;
    return new RpcError(this.#codec.decodeErrorCode, message, { cause: error });
  }

  /** Runs handler code, and fails the call if it throws. */
  #guarded(run: () => void | Promise<void>): void {
    try {
      const running = run();
      if (running instanceof Promise) running.catch((error) => this.#onHandlerError(error));
    } catch (error) {
      this.#onHandlerError(error);
    }
  }

  requestsEnd(): void {
    if (this.#finished) return;
    const raw = this.#raw;
    if (raw) {
      if (this.#requests === 0 && !this.#isClientStreaming) return this.finish(noRequestError());
      return this.#guarded(() => raw.requestsEnd?.());
    }
    if (this.#queue) this.#queue.end();
    else if (this.#request) this.#run(this.#request);
    else this.finish(noRequestError());
  }

  /** Cancels the call. With `sendStatus`, the client gets the error. */
  cancel(error: RpcError, sendStatus = false): void {
    if (this.#finished) return;
    this.#reason = error;
    if (sendStatus) this.#sink.finish(error);
    this.#close(error);
  }

  /** Called when the sink's backpressure ends. */
  drained(): void {
    this.#resume();
    const raw = this.#raw;
    if (raw) this.#guarded(() => raw.drained?.());
  }

  #resume(): void {
    const resume = this.#drained;
    this.#drained = undefined;
    resume?.();
  }

  finish(error: RpcError | undefined): void {
    if (this.#finished) return;
    this.#sink.finish(error);
    this.#close(error);
  }

  #close(error: RpcError | undefined): void {
    this.#finished = true;
    const { stats } = this.#bound;
    stats.handled[error?.code ?? Code.OK]!++;
    stats.times?.observe((performance.now() - this.#startedAt) / 1000);
    this.#deadline?.cancel();
    this.#queue?.end(error ?? new RpcError(Code.Canceled, "the call has ended"));
    this.#resume();
    if (error) this.#abort?.abort(error);
    const raw = this.#raw;
    this.#raw = undefined;
    if (raw && error) this.#guarded(() => raw.canceled?.(error));
    const output = this.#output;
    this.#output = undefined;
    // A generator that is awaiting something ends only at its next yield.
    if (error)
      output
        ?.return?.()
        .catch((cause) =>
          log.error("RPC handler failed after its call had finished", cause, this.#logFields()),
        );
  }

  #logFields() {
    return {
      method: `${this.#bound.method.parent.typeName}/${this.#bound.method.name}`,
      peer: this.#peer.address,
    };
  }

  #run(input: Message | AsyncIterable<Message>): void {
    const { method } = this.#bound;
    try {
      const result = (this.#bound.handle as Unary | Streaming)(input as Message, this);
      if (method.methodKind === "server_streaming" || method.methodKind === "bidi_streaming") {
        this.#stream(result as AsyncIterable<unknown>).catch((error) =>
          this.#onHandlerError(error),
        );
      } else if (result instanceof Promise) {
        result.then(
          (response) => this.#respond(response),
          (error) => this.#onHandlerError(error),
        );
      } else this.#respond(result);
    } catch (error) {
      this.#onHandlerError(error);
    }
  }

  #respond(response: unknown): void {
    if (this.#finished) return;
    if (response instanceof LongMessage && this.#codec.binary)
      return void this.#respondInChunks(response).catch((error) => this.#onHandlerError(error));
    try {
      this.#send(this.#encode(response));
    } catch (error) {
      return this.#onHandlerError(error);
    }
    this.finish(undefined);
  }

  async #respondInChunks(message: LongMessage): Promise<void> {
    const body = this.#sink.beginMessage?.(message.length);
    if (!body) return this.#respond(new PreparedMessage(message.joined()));
    // The handler was in time, and a status cannot be sent within a message.
    this.#deadline?.cancel();
    const { stats } = this.#bound;
    stats.sent++;
    stats.sentBytes += message.length;
    let sent = 0;
    for (const chunk of message.chunks()) {
      if (this.#finished) return;
      if (!body.sendData(chunk)) await this.#untilDrained();
      if (++sent % CHUNKS_PER_TURN === 0) await nextTurn();
    }
    this.finish(undefined);
  }

  #untilDrained(): Promise<void> {
    return new Promise((resolve) => {
      this.#drained = resolve;
    });
  }

  #send(message: RawMessage): boolean {
    const { stats } = this.#bound;
    stats.sent++;
    stats.sentBytes += message instanceof PreparedMessage ? message.bytes.length : message.length;
    return this.#sink.send(message);
  }

  #encode(response: unknown): RawMessage {
    const desc = this.#bound.method.output;
    if (response instanceof PreparedMessage) return this.#fromBinary(response);
    if (response instanceof LongMessage) return this.#fromBinary(response.joined());
    return this.#codec.encode(desc, create(desc, response as Message));
  }

  /** Transcodes a binary message if the codec is not binary. */
  #fromBinary(message: RawMessage): RawMessage {
    if (this.#codec.binary) return message;
    const desc = this.#bound.method.output;
    return this.#codec.encode(
      desc,
      binaryCodec.decode(desc, message instanceof PreparedMessage ? message.bytes : message),
    );
  }

  async #stream(responses: AsyncIterable<unknown>): Promise<void> {
    const output = responses[Symbol.asyncIterator]();
    this.#output = output;
    while (!this.#finished) {
      const { value, done } = await output.next();
      if (this.#finished) return;
      if (done) return this.finish(undefined);
      if (this.#send(this.#encode(value))) continue;
      await this.#untilDrained();
    }
  }

  #onHandlerError(error: unknown): void {
    if (error instanceof RpcError) return this.finish(error);
    if (this.#finished) return;
    log.error("RPC handler failed", error, this.#logFields());
    this.finish(
      new RpcError(Code.Unknown, errorMessage(error), {
        cause: error,
      }),
    );
  }

  // The methods below implement RawCall.

  send(message: RawMessage): boolean {
    return this.#finished || this.#send(this.#fromBinary(message));
  }

  end(error?: RpcError): void {
    // The handler ended the call, so it must not get `canceled`.
    this.#raw = undefined;
    this.finish(error);
  }

  fail(error: unknown): void {
    this.#raw = undefined;
    this.#onHandlerError(error);
  }

  // The getters below implement HandlerContext.

  get signal(): AbortSignal {
    if (!this.#abort) {
      this.#abort = new AbortController();
      if (this.#reason) this.#abort.abort(this.#reason);
    }
    return this.#abort.signal;
  }

  get requestHeaders(): Headers {
    this.#requestHeaders ??= toHeaders(this.#fields);
    return this.#requestHeaders;
  }

  get requestFields(): readonly string[] {
    return this.#fields;
  }

  get responseHeaders(): Headers {
    this.#responseHeaders ??= new Headers();
    return this.#responseHeaders;
  }

  get responseTrailers(): Headers {
    this.#responseTrailers ??= new Headers();
    return this.#responseTrailers;
  }

  get peerCertificate(): Uint8Array | undefined {
    return this.#peer.certificate;
  }

  get peer(): string {
    return this.#peer.address;
  }

  get client(): Peer {
    return this.#peer;
  }

  /** The headers that the handler has set, if any. */
  get responseHeadersIfSet(): Headers | undefined {
    return this.#responseHeaders;
  }

  get responseTrailersIfSet(): Headers | undefined {
    return this.#responseTrailers;
  }
}

const tooManyRequestsError = () =>
  new RpcError(Code.Unimplemented, "more than one request for a method that takes one");
const noRequestError = () =>
  new RpcError(Code.Unimplemented, "no request for a method that takes one");
