// WatchMany and UpdateWatches: many watches on one stream. Each is a REST request of its own.
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { internalError, unauthorized } from "../../api/status.ts";
import {
  HEARTBEAT_INTERVAL,
  MAX_WATCHES_PER_STREAM,
  tooManyWatches,
} from "../../client/grpc-web/watch-stream-limits.ts";
import { randomUUID } from "../../platform/uuid.ts";
import {
  StatusSchema,
  type UpdateWatchesRequest,
  WatchManyRequestSchema,
  WatchManyResponseSchema,
  type WatchRequest,
} from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import { create, fromBinary, toBinary } from "../../rpc/model/protobuf.ts";
import type { RawCall, RawListener, RawMessage } from "../../rpc/model/raw.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { codecFor } from "./codecs.ts";
import { invalidArgument, Refusal, rpcErrorFromStatus } from "./errors.ts";
import type { BodyReceiver, Caller } from "./rest.ts";
import { WatchMessages } from "./watch-messages.ts";

type WatchRequests = Readonly<Record<number, WatchRequest>>;
/** Resolves when the watch has ended. */
export type RunWatch = (
  caller: Caller,
  request: WatchRequest,
  receiver: BodyReceiver,
) => Promise<void>;
type Identify = (caller: Caller) => Promise<string | undefined>;

const encode = (response: MessageInitShape<typeof WatchManyResponseSchema>): Uint8Array =>
  toBinary(WatchManyResponseSchema, create(WatchManyResponseSchema, response));

export function decodeRequest<Desc extends DescMessage>(
  schema: Desc,
  request: Uint8Array,
): MessageShape<Desc> {
  try {
    return fromBinary(schema, request);
  } catch (error) {
    throw invalidArgument(`failed to decode the request: ${(error as Error).message}`);
  }
}

function statusOf(error: unknown): MessageInitShape<typeof StatusSchema> {
  const detail = error instanceof RpcError ? error.details[0] : undefined;
  return detail ? fromBinary(StatusSchema, detail.value) : internalError(String(error)).status;
}

class WatchStream implements RawListener {
  /** Found at once, because the token may have expired by the time of an update. */
  readonly owner: Promise<string | undefined>;
  readonly #call: RawCall;
  readonly #runWatch: RunWatch;
  readonly #openStreams: Map<string, WatchStream>;
  readonly #id = randomUUID();
  readonly #watches = new Map<number, AbortController>();
  /** Resumes each watch that waits for the client to read. */
  readonly #paused = new Map<number, () => void>();
  #isCongested = false;
  #heartbeat: ReturnType<typeof setInterval> | undefined;

  constructor(
    call: RawCall,
    runWatch: RunWatch,
    identify: Identify,
    openStreams: Map<string, WatchStream>,
  ) {
    this.owner = identify(call);
    this.#call = call;
    this.#runWatch = runWatch;
    this.#openStreams = openStreams;
  }

  message(request: Uint8Array): void {
    const { watches } = decodeRequest(WatchManyRequestSchema, request);
    if (Object.keys(watches).length === 0) throw invalidArgument("the watches are missing");
    this.update(this.#call, watches, []);
    this.#openStreams.set(this.#id, this);
    this.#send(encode({ streamId: this.#id }));
    this.#heartbeat = setInterval(() => {
      if (!this.#isCongested) this.#send(encode({}));
    }, HEARTBEAT_INTERVAL);
  }

  drained(): void {
    this.#isCongested = false;
    for (const resume of this.#paused.values()) resume();
    this.#paused.clear();
  }

  canceled(): void {
    for (const id of this.#watches.keys()) this.#remove(id);
    this.#endIfEmpty();
  }

  /** Changes nothing if it throws. */
  update(caller: Caller, add: WatchRequests, cancel: readonly number[]): void {
    const remaining = new Set(this.#watches.keys());
    for (const id of cancel) remaining.delete(id);
    const ids = Object.keys(add).map(Number);
    if (remaining.size + ids.length > MAX_WATCHES_PER_STREAM)
      throw rpcErrorFromStatus(tooManyWatches().status);
    for (const id of ids) {
      if (id === 0) throw invalidArgument("watch IDs start at 1");
      if (remaining.has(id)) throw invalidArgument(`the watch ID ${id} is in use`);
    }
    for (const id of cancel) this.#remove(id);
    for (const id of ids) void this.#run(caller, id, add[id]!);
    this.#endIfEmpty();
  }

  #send(response: RawMessage): void {
    if (!this.#call.send(response)) this.#isCongested = true;
  }

  #whenDrained(id: number): Promise<void> | undefined {
    return this.#isCongested ? new Promise((resume) => this.#paused.set(id, resume)) : undefined;
  }

  #remove(id: number): void {
    this.#watches.get(id)?.abort();
    this.#watches.delete(id);
    this.#paused.get(id)?.();
    this.#paused.delete(id);
  }

  #endIfEmpty(): void {
    if (this.#watches.size > 0) return;
    clearInterval(this.#heartbeat);
    this.#openStreams.delete(this.#id);
    this.#call.end();
  }

  async #run(
    { requestFields, client }: Caller,
    watchId: number,
    request: WatchRequest,
  ): Promise<void> {
    const canceled = new AbortController();
    const { signal } = canceled;
    this.#watches.set(watchId, canceled);
    // Otherwise a client that does not read could fill the send buffer by adding watches.
    await this.#whenDrained(watchId);
    if (signal.aborted) return;
    // The watch has the credentials of the call that added it, but outlives that call.
    const caller = { requestFields, client, signal, responseHeaders: new Headers() };
    const error = await this.#forward(caller, watchId, request).then(() => undefined, statusOf);
    if (signal.aborted) return;
    this.#send(encode({ watchId, ended: true, error }));
    this.#remove(watchId);
    this.#endIfEmpty();
  }

  async #forward(caller: Caller, watchId: number, request: WatchRequest): Promise<void> {
    const send = (message: RawMessage): void => this.#send(message);
    const messages = new WatchMessages(codecFor(request.encoding), watchId, send);
    await this.#runWatch(caller, request, {
      opened: () => {
        if (!caller.signal.aborted) this.#send(encode({ watchId, opened: true }));
      },
      write: (chunk) => {
        messages.write(chunk);
        return this.#whenDrained(watchId);
      },
    });
  }
}

/**
 * The open streams of an API server. A stream ends with its last watch, so only a caller who may
 * watch something can keep one open.
 */
export class WatchStreams {
  readonly #runWatch: RunWatch;
  readonly #streams = new Map<string, WatchStream>();
  readonly #identify: Identify;

  constructor(runWatch: RunWatch, identify: Identify) {
    this.#runWatch = runWatch;
    this.#identify = identify;
  }

  open(call: RawCall): RawListener {
    return new WatchStream(call, this.#runWatch, this.#identify, this.#streams);
  }

  async update(caller: Caller, { streamId, add, cancel }: UpdateWatchesRequest): Promise<void> {
    const [user, owner] = await Promise.all([
      this.#identify(caller),
      this.#streams.get(streamId)?.owner,
    ]);
    if (user === undefined) throw rpcErrorFromStatus(unauthorized().status);
    const stream = this.#streams.get(streamId);
    if (!stream)
      throw new RpcError(Code.NotFound, "this API server has no such stream: call WatchMany again");
    if (user !== owner)
      throw new Refusal("another user has opened this stream: call WatchMany again");
    stream.update(caller, add, cancel);
  }
}
