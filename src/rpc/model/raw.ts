// Methods that handle encoded messages: for hot paths with their own decoders, and for responses
// that are encoded once for many calls.
import type { HandlerContext, RpcError } from "./types.ts";

/**
 * A message in binary protobuf. Only JSON protocols encode it again. Its framed and compressed
 * forms are cached across calls.
 *
 * ```ts
 * const prepared = new PreparedMessage(toBinary(WatchResponseSchema, response));
 * for (const call of calls) call.send(prepared);
 * ```
 */
export class PreparedMessage {
  /** The encoded message. It must not be modified. */
  readonly bytes: Uint8Array;
  #framed: Uint8Array | undefined;
  #packed: Uint8Array | undefined;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** The message with the five-byte prefix of gRPC, gRPC-Web and Connect streams. */
  get framed(): Uint8Array {
    if (!this.#framed) {
      const { length } = this.bytes;
      this.#framed = new Uint8Array(5 + length);
      this.#framed.set([0, length >>> 24, length >>> 16, length >>> 8, length]);
      this.#framed.set(this.bytes, 5);
    }
    return this.#framed;
  }

  /** The compressed message. `compress` runs only on the first call. */
  packed(compress: (bytes: Uint8Array) => Uint8Array): Uint8Array {
    this.#packed ??= compress(this.bytes);
    return this.#packed;
  }
}

/** A raw method's message in protobuf's binary form. It must not be changed afterwards. */
export type RawMessage = Uint8Array | PreparedMessage;

/** The server side of a call to a raw method. */
export interface RawCall extends HandlerContext {
  /** The call has ended, by end() or by the client. */
  readonly finished: boolean;
  /**
   * Sends a message, in the same event loop turn if flow control allows.
   * @returns false under backpressure: wait for `drained`
   */
  send(message: RawMessage): boolean;
  /** Ends the call, with status OK if there is no error. */
  end(error?: RpcError): void;
  /**
   * Fails the call as if its handler had thrown `error`. Anything but an RpcError is logged and
   * reported as Unknown.
   */
  fail(error: unknown): void;
}

/** The events of a call to a raw method. */
export interface RawListener {
  /**
   * Asks for this many spare bytes before each request, so that the listener can add a header
   * without a copy. Only uncompressed gRPC provides them.
   */
  readonly headroom?: number;
  /**
   * Receives a request in binary protobuf, which it may retain. Throwing fails the call.
   * @param start where the request begins: 0, or `headroom` in an array that the listener then owns
   */
  message(request: Uint8Array, start?: number): void;
  /** The client has half-closed. Throwing or rejecting fails the call. */
  requestsEnd?(): void | Promise<void>;
  /** Backpressure has ended after send() returned false. */
  drained?(): void;
  /** The client or its deadline has ended the call before end(). */
  canceled?(error: RpcError): void;
}

/**
 * A method that handles encoded messages. A ServiceImpl accepts it in place of a typed handler
 * function.
 */
export class RawMethod {
  readonly open: (call: RawCall) => RawListener;
  constructor(open: (call: RawCall) => RawListener) {
    this.open = open;
  }
}

/**
 * Defines a raw method of any kind. It uses callbacks, which avoids the cost of iterators and
 * promises.
 *
 * ```ts
 * service(Watch, { watch: raw((call) => ({ message: (request) => void call.send(request) })) });
 * ```
 */
export const raw = (open: (call: RawCall) => RawListener): RawMethod => new RawMethod(open);

/**
 * Defines a raw unary method.
 *
 * ```ts
 * service(KV, { put: rawUnary((request) => putResponse(request)) });
 * ```
 */
export const rawUnary = (
  handle: (request: Uint8Array, context: HandlerContext) => RawMessage | Promise<RawMessage>,
): RawMethod => new RawMethod((call) => new UnaryListener(call, handle));

/** Completes a unary call. */
export interface Reply {
  /** Call either this or fail(), once. */
  send(response: RawMessage): void;
  /** Fails the call as if its handler had thrown `error`. */
  fail(error: unknown): void;
}

/** @param start as for `RawListener.message` */
export type ReplyHandler = (request: Uint8Array, reply: Reply, start: number) => void;

/**
 * Like `rawUnary`, but `handle` responds through a callback instead of a promise. Throwing fails
 * the call.
 *
 * ```ts
 * service(KV, { put: rawReply((request, reply) => submit(request, (response) => reply.send(response))) });
 * ```
 */
export const rawReply = (handle: ReplyHandler, headroom = 0): RawMethod =>
  new RawMethod((call) => new ReplyListener(call, handle, headroom));

class ReplyListener implements RawListener, Reply {
  readonly headroom: number;
  readonly #call: RawCall;
  readonly #handle: ReplyHandler;
  #request: Uint8Array | undefined;
  #start = 0;

  constructor(call: RawCall, handle: ReplyHandler, headroom: number) {
    this.headroom = headroom;
    this.#call = call;
    this.#handle = handle;
  }

  message(request: Uint8Array, start = 0): void {
    this.#request = request;
    this.#start = start;
  }

  requestsEnd(): void {
    this.#handle(this.#request!, this, this.#start);
  }

  send(response: RawMessage): void {
    this.#call.send(response);
    this.#call.end();
  }

  fail(error: unknown): void {
    this.#call.fail(error);
  }
}

class UnaryListener implements RawListener {
  readonly #call: RawCall;
  readonly #handle: (
    request: Uint8Array,
    context: HandlerContext,
  ) => RawMessage | Promise<RawMessage>;
  #request: Uint8Array | undefined;

  constructor(
    call: RawCall,
    handle: (request: Uint8Array, context: HandlerContext) => RawMessage | Promise<RawMessage>,
  ) {
    this.#call = call;
    this.#handle = handle;
  }

  message(request: Uint8Array): void {
    this.#request = request;
  }

  requestsEnd(): void | Promise<void> {
    const response = this.#handle(this.#request!, this.#call);
    if (!(response instanceof Promise)) return this.#respond(response);
    return response.then((message) => this.#respond(message));
  }

  #respond(message: RawMessage): void {
    this.#call.send(message);
    this.#call.end();
  }
}
