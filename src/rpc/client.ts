// Typed clients for the services of proto/, over native gRPC.
import type { DescMethod, DescService, Message } from "@bufbuild/protobuf";
import { GrpcClientCall } from "./grpc/client-call.ts";
import { fromBinary } from "./model/protobuf.ts";
import { MessageQueue } from "./model/queue.ts";
import { type Address, type CallOptions, type Client, Code, RpcError } from "./model/types.ts";
import { Channel, type ChannelOptions } from "./transport/channel.ts";

export type { Channel, ChannelOptions } from "./transport/channel.ts";

/**
 * Creates a channel to a server. It connects on the first call, and reconnects when the connection
 * is lost.
 */
export function connect(address: Address, options: ChannelOptions = {}): Channel {
  return new Channel(address, options);
}

/**
 * Creates a client with one function per method.
 *
 * ```ts
 * using channel = connect({ unix: "/run/containerd/containerd.sock" });
 * const { runtimeVersion } = await createClient(RuntimeService, channel).version({});
 * ```
 */
export function createClient<S extends DescService>(service: S, channel: Channel): Client<S> {
  const client: Record<string, unknown> = {};
  for (const method of service.methods)
    client[method.localName] = calls[method.methodKind](channel, method);
  return client as Client<S>;
}

type Requests = AsyncIterable<Message>;

const calls = {
  unary: (channel: Channel, method: DescMethod) => (request: Message, options?: CallOptions) =>
    callWithSingleResponse(
      channel,
      method,
      options,
      (call) => sendOne(call, request),
      decoderOf(method),
    ),
  client_streaming:
    (channel: Channel, method: DescMethod) => (requests: Requests, options?: CallOptions) =>
      callWithSingleResponse(
        channel,
        method,
        options,
        (call) => sendAll(call, requests),
        decoderOf(method),
      ),
  server_streaming:
    (channel: Channel, method: DescMethod) => (request: Message, options?: CallOptions) =>
      stream(channel, method, options, (call) => sendOne(call, request), decoderOf(method)),
  bidi_streaming:
    (channel: Channel, method: DescMethod) => (requests: Requests, options?: CallOptions) =>
      stream(channel, method, options, (call) => sendAll(call, requests), decoderOf(method)),
};

/** The sending side of a call, for requests that are already encoded. */
export interface RequestStream {
  /** Returns a promise under backpressure. Await it before sending more. */
  send(request: Uint8Array): Promise<void> | undefined;
}

/**
 * Starts a client-streaming call without an iterator: each request goes straight to the
 * connection's output buffer.
 *
 * @param onEnd called once, with the error if the call failed
 */
export function openRequestStream(
  channel: Channel,
  method: DescMethod & { methodKind: "client_streaming" },
  onEnd: (error: RpcError | undefined) => void,
): RequestStream {
  let opened: GrpcClientCall | undefined;
  const captureCall = (call: GrpcClientCall) => {
    opened = call;
  };
  callWithSingleResponse(channel, method, {}, captureCall, decoderOf(method)).then(
    () => onEnd(undefined),
    onEnd,
  );
  return opened!;
}

function sendOne<T>(call: GrpcClientCall<T>, request: Message): void {
  call.send(request);
  call.endRequests();
}

function sendAll<T>(call: GrpcClientCall<T>, requests: Requests): void {
  const iterator = requests[Symbol.asyncIterator]();
  const run = async () => {
    while (!call.done) {
      const { value, done } = await iterator.next();
      if (done) return call.endRequests();
      await call.send(value);
    }
    await iterator.return?.();
  };
  run().catch((error) =>
    call.cancel(new RpcError(Code.Canceled, `the requests failed: ${error}`, { cause: error })),
  );
}

/** Decodes a response. It may retain the bytes. */
type Decode<T> = (bytes: Uint8Array) => T;

const decoderOf =
  ({ output }: DescMethod): Decode<Message> =>
  (bytes) =>
    fromBinary(output, bytes);

/** Makes a unary call, for hot paths that encode and decode their own messages. */
export const callWithDecoder = <T extends object>(
  channel: Channel,
  method: DescMethod & { methodKind: "unary" },
  request: Uint8Array,
  options: CallOptions,
  decode: Decode<T>,
): Promise<T> =>
  callWithSingleResponse(
    channel,
    method,
    options,
    (call) => {
      call.send(request);
      call.endRequests();
    },
    decode,
  );

/** Like `callWithDecoder`, for a bidirectional streaming method. */
export const streamWithDecoder = <T extends object>(
  channel: Channel,
  method: DescMethod & { methodKind: "bidi_streaming" },
  requests: AsyncIterable<object>,
  options: CallOptions,
  decode: Decode<T>,
): AsyncIterable<T> =>
  stream(channel, method, options, (call) => sendAll(call, requests as Requests), decode);

/** Makes a call that has one response. */
function callWithSingleResponse<T extends object>(
  channel: Channel,
  method: DescMethod,
  options: CallOptions = {},
  send: (call: GrpcClientCall<T>) => void,
  decode: Decode<T>,
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>();
  let response: T | undefined;
  const call: GrpcClientCall<T> = new GrpcClientCall<T>(
    channel,
    method,
    options,
    {
      message(message, cost) {
        call.consume(cost);
        if (response)
          call.cancel(new RpcError(Code.Internal, "more than one response to a unary call"));
        response = message;
      },
      end(error) {
        if (error) reject(error);
        else if (response) resolve(response);
        else reject(new RpcError(Code.Internal, "no response to a unary call"));
      },
    },
    decode,
  );
  // Queue the request first, so that it goes out in the same write as the headers.
  try {
    send(call);
  } catch (error) {
    return Promise.reject(error);
  }
  call.start();
  return promise;
}

/** Starts a call that has a stream of responses. Breaking out of the iteration cancels the call. */
function stream<T extends object>(
  channel: Channel,
  method: DescMethod,
  options: CallOptions = {},
  send: (call: GrpcClientCall<T>) => void,
  decode: Decode<T>,
): AsyncIterable<T> {
  const queue = new MessageQueue<T>(
    (cost) => call.consume(cost),
    () => call.cancel(new RpcError(Code.Canceled, "context canceled")),
  );
  const listener = {
    message: (message: T, cost: number) => queue.push(message, cost),
    end: (error: RpcError | undefined) => queue.end(error),
  };
  const call: GrpcClientCall<T> = new GrpcClientCall<T>(channel, method, options, listener, decode);
  send(call);
  call.start();
  return queue;
}
