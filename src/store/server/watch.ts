// The Watch service: many watchers on one stream.
import type { MessageInitShape } from "@bufbuild/protobuf";
import { every, type Timer, UNREF } from "../../platform/time/clock.ts";
import {
  Watch,
  type WatchCreateRequest,
  WatchCreateRequest_FilterType,
  type WatchRequest,
  WatchRequestSchema,
  WatchResponseSchema,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { create, toBinary } from "../../rpc/model/protobuf.ts";
import { PreparedMessage, type RawCall, type RawListener } from "../../rpc/model/raw.ts";
import { raw, service } from "../../rpc/model/service.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { rpcError } from "../model/rpc-errors.ts";
import { compareBytes, spanOf } from "../mvcc/key.ts";
import type { Event } from "../mvcc/types.ts";
import type { Watcher } from "../mvcc/watch.ts";
import { header, type ServerContext } from "./context.ts";
import { type EventFormat, EventWriter } from "./events.ts";
import { decodeRequest } from "./messages.ts";

type Response = MessageInitShape<typeof WatchResponseSchema>;

type Request = WatchRequest["requestUnion"];

interface ActiveWatch {
  watcher: Watcher;
  format: EventFormat;
  progressNotify: boolean;
  /** Whether the watch had no events since the last progress interval. */
  isIdle: boolean;
}

/** A stream's watchers are paused when its unsent responses exceed this size. */
const MAX_QUEUED_BYTES = 4 * 1024 * 1024;
/** The ID in responses that do not belong to one watch. */
const NO_WATCH = -1n;

export function watchService(context: ServerContext) {
  const events = new EventWriter(context);
  return service(Watch, { watch: raw((call) => new WatchStream(context, events, call)) });
}

/**
 * As in etcd, the stream continues after the client half-closes it, which browsers do right after
 * their request.
 */
class WatchStream implements RawListener {
  readonly #context: ServerContext;
  readonly #writer: EventWriter;
  readonly #call: RawCall;
  readonly #watches = new Map<bigint, ActiveWatch>();
  /** Watches that a compaction ended. As in etcd, the client can still cancel them. */
  readonly #compacted = new Set<bigint>();
  #nextId = 0n;
  /** Responses that wait for the client to read. */
  #outbox: PreparedMessage[] = [];
  #waitingBytes = 0;
  #blocked = false;
  #paused = false;
  #progressRequested = false;
  #ended = false;
  /** The chain of requests that wait for authorization. */
  #authorizing: Promise<void> | undefined;
  #timer: Timer | undefined;

  constructor(context: ServerContext, writer: EventWriter, call: RawCall) {
    this.#context = context;
    this.#writer = writer;
    this.#call = call;
  }

  message(bytes: Uint8Array): void {
    const { requestUnion: request } = decodeRequest(WatchRequestSchema, bytes);
    // Requests must stay in order behind one that is being authorized.
    if (
      this.#authorizing ||
      (request.case === "createRequest" && this.#context.authenticator.enabled)
    )
      this.#authorizeAndHandle(request);
    else this.#handle(request);
  }

  #handle(request: Request, authError?: string): void {
    if (request.case === "createRequest") this.#create(request.value, authError);
    else if (request.case === "cancelRequest") this.#cancel(request.value.watchId);
    else if (request.case === "progressRequest") this.#requestProgress();
  }

  canceled(): void {
    this.#removeWatchers();
  }

  drained(): void {
    this.#blocked = false;
    let sent = 0;
    while (sent < this.#outbox.length && !this.#blocked) {
      const message = this.#outbox[sent++]!;
      this.#waitingBytes -= message.bytes.length;
      this.#blocked = !this.#call.send(message);
    }
    this.#outbox.splice(0, sent);
    if (!this.#blocked) this.#resumeWatchers();
  }

  /** Sends the queued responses, and ends the stream. */
  #end(error?: unknown): void {
    if (this.#ended) return;
    this.#removeWatchers();
    for (const message of this.#outbox.splice(0)) this.#call.send(message);
    this.#call.end(error as RpcError | undefined);
  }

  #removeWatchers(): void {
    this.#ended = true;
    this.#timer?.cancel();
    for (const { watcher } of this.#watches.values()) this.#context.member.watches.remove(watcher);
    this.#watches.clear();
  }

  #respond(response: Response): void {
    const withHeader = { header: header(this.#context), ...response } as Response;
    this.#send(
      new PreparedMessage(toBinary(WatchResponseSchema, create(WatchResponseSchema, withHeader))),
    );
  }

  #send(message: PreparedMessage): void {
    if (!this.#blocked) {
      this.#blocked = !this.#call.send(message);
      return;
    }
    this.#outbox.push(message);
    this.#waitingBytes += message.bytes.length;
    if (this.#waitingBytes <= MAX_QUEUED_BYTES || this.#paused) return;
    this.#paused = true;
    for (const { watcher } of this.#watches.values()) this.#context.member.watches.pause(watcher);
  }

  #resumeWatchers(): void {
    if (!this.#paused || this.#ended) return;
    this.#paused = false;
    for (const { watcher } of this.#watches.values()) this.#context.member.watches.resume(watcher);
  }

  /** Handles a request after checking its permissions. Existing watches are not checked again. */
  #authorizeAndHandle(request: Request): void {
    this.#authorizing = (this.#authorizing ?? Promise.resolve()).then(async () => {
      const authError =
        request.case === "createRequest"
          ? await this.#authorizationError(request.value)
          : undefined;
      if (!this.#ended) this.#handle(request, authError);
    });
    this.#authorizing.catch((error) => this.#end(rpcError(error)));
  }

  async #authorizationError({ key, rangeEnd }: WatchCreateRequest): Promise<string | undefined> {
    const { authenticator, member } = this.#context;
    try {
      await authenticator.runAsCaller(this.#call, async (authInfo) => {
        const first = key.length > 0 ? key : Uint8Array.of(0);
        if (authenticator.enabled)
          member.state.auth.requirePermission(authInfo, "read", spanOf(first, rangeEnd));
      });
      return undefined;
    } catch (error) {
      const status = rpcError(error);
      if (!(status instanceof RpcError)) throw error;
      return `rpc error: code = ${Code[status.code]} desc = ${status.message}`;
    }
  }

  #create(request: WatchCreateRequest, authError: string | undefined): void {
    const { watches, state } = this.#context.member;
    const refuse = (cancelReason: string) =>
      this.#respond({ watchId: NO_WATCH, created: true, canceled: true, cancelReason });
    const key = request.key.length > 0 ? request.key : Uint8Array.of(0);
    const end = request.rangeEnd.length > 0 ? request.rangeEnd : undefined;
    if (authError !== undefined) return refuse(authError);
    if (end && !(end.length === 1 && end[0] === 0) && compareBytes(key, end) >= 0)
      return refuse("mvcc: watcher range is empty");
    if (request.watchId !== 0n && this.#watches.has(request.watchId)) {
      return refuse("mvcc: duplicate watch ID provided on the WatchStream");
    }
    let id = request.watchId;
    if (id === 0n) {
      while (this.#watches.has(this.#nextId)) this.#nextId++;
      id = this.#nextId++;
    }
    const startRevision = Number(request.startRevision) || state.mvcc.revision + 1;
    const { filters } = request;
    this.#respond({ watchId: id, created: true });
    const watcher = watches.add(
      {
        key,
        end,
        startRevision,
        noPut: filters.includes(WatchCreateRequest_FilterType.NOPUT),
        noDelete: filters.includes(WatchCreateRequest_FilterType.NODELETE),
      },
      {
        events: (events, revision) => this.#events(id, events, revision),
        compacted: (compacted) => {
          this.#watches.delete(id);
          this.#compacted.add(id);
          // As in etcd, `compactRevision` is the only reason given.
          this.#respond({ watchId: id, canceled: true, compactRevision: BigInt(compacted) });
          this.#maybeSendProgress();
        },
        caughtUp: () => this.#maybeSendProgress(),
        closed: (error) => this.#end(rpcError(error)),
      },
    );
    if (this.#paused) watches.pause(watcher);
    const format = { watchId: id, prevKv: request.prevKv, fragment: request.fragment };
    this.#watches.set(id, {
      watcher,
      format,
      progressNotify: request.progressNotify,
      isIdle: true,
    });
    if (request.progressNotify && !this.#timer) {
      this.#timer = every(
        this.#context.member.clock,
        this.#context.progressInterval,
        () => this.#notifyIdleWatches(),
        UNREF,
      );
    }
  }

  #cancel(id: bigint): void {
    const active = this.#watches.get(id);
    const wasCompacted = this.#compacted.delete(id);
    if (!active && !wasCompacted) return;
    if (active) this.#context.member.watches.remove(active.watcher);
    this.#watches.delete(id);
    this.#respond({ watchId: id, canceled: true });
    this.#maybeSendProgress();
  }

  #events(id: bigint, events: readonly Event[], revision: number): void {
    const active = this.#watches.get(id);
    if (!active) return;
    active.isIdle = false;
    try {
      for (const message of this.#writer.messages(events, revision, active.format))
        this.#send(message);
    } catch (error) {
      // A broken disk may have lost the value of an old revision.
      return this.#end(rpcError(error));
    }
    this.#maybeSendProgress();
  }

  #notifyIdleWatches(): void {
    for (const [id, active] of this.#watches) {
      if (
        active.isIdle &&
        active.progressNotify &&
        this.#context.member.watches.isCurrent(active.watcher)
      )
        this.#respond({ watchId: id });
      active.isIdle = true;
    }
  }

  #requestProgress(): void {
    this.#progressRequested = true;
    this.#maybeSendProgress();
  }

  /**
   * A progress response covers all watches of the stream, so it waits until all are synced and have
   * started.
   */
  #maybeSendProgress(): void {
    if (!this.#progressRequested || this.#ended) return;
    const { watches } = this.#context.member;
    if (!watches.isFullyPublished) return void setImmediate(() => this.#maybeSendProgress());
    for (const { watcher } of this.#watches.values()) if (!watches.isCurrent(watcher)) return;
    this.#progressRequested = false;
    this.#respond({ watchId: NO_WATCH });
  }
}
