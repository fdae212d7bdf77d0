// Multiplexes a client's watches on one stream. If the stream breaks, it is reopened and each watch
// resumes after its last revision.
import type { MessageInitShape } from "@bufbuild/protobuf";
import { logger } from "../../platform/log.ts";
import { Backoff } from "../../platform/time/backoff.ts";
import { streamWithDecoder } from "../../rpc/client.ts";
import {
  type WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
  Watch as WatchService,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { fromBinary } from "../../rpc/model/protobuf.ts";
import { storeError } from "./errors.ts";
import { type Endpoints, isUnreachable, RequestQueue, requireLeader } from "./grpc-endpoints.ts";
import { watchEvent } from "./grpc-messages.ts";
import {
  currentRevision,
  ProgressEmulator,
  supportsProgressRequests,
  type TrackedWatch,
} from "./grpc-progress.ts";
import { decodeEvents, type WatchEvents } from "./grpc-wire.ts";
import {
  StoreError,
  type Watch,
  type WatchEvent,
  type WatchHandler,
  type WatchOptions,
} from "./store-client.ts";

type Request = MessageInitShape<typeof WatchRequestSchema>;

const decodeWatchResponse = (bytes: Uint8Array): WatchEvents | WatchResponse =>
  decodeEvents(bytes) ?? fromBinary(WatchResponseSchema, bytes);

const isEvents = (response: WatchEvents | WatchResponse): response is WatchEvents =>
  typeof response.watchId === "number";

/** Selects all keys when used as both key and range end (etcd's WithFromKey). */
const allKeys = Uint8Array.of(0);

/** The watch ID of a progress notification for the whole stream. */
const NO_WATCH = -1n;

class RemoteWatch implements Watch, TrackedWatch {
  readonly key: Uint8Array;
  readonly options: WatchOptions;
  readonly handler: WatchHandler;
  readonly #mux: WatchMux;
  /** The watch ID on the current stream. */
  id: bigint;
  /** The first revision not yet delivered; 0 until etcd has reported its current revision. */
  nextRevision: number;
  created = false;
  /** The events of a fragmented response so far. */
  fragments: WatchEvent[] = [];
  wantsProgress = false;
  /** Set if the member does not support progress requests. */
  emulator: ProgressEmulator | undefined;

  constructor(
    mux: WatchMux,
    id: bigint,
    key: Uint8Array,
    options: WatchOptions,
    handler: WatchHandler,
  ) {
    this.#mux = mux;
    this.id = id;
    this.key = key;
    this.options = options;
    this.handler = handler;
    this.nextRevision = options.startRevision ?? 0;
  }

  requestProgress(): void {
    this.wantsProgress = true;
    this.#mux.requestProgress(this);
  }

  get hasImmediateProgress(): boolean {
    return this.#mux.hasImmediateProgress;
  }

  watchAll(handler: WatchHandler): Watch {
    return this.#mux.watch(allKeys, { end: allKeys, startRevision: this.nextRevision }, handler);
  }

  revision(): Promise<number> {
    return this.#mux.revision();
  }

  onProgress(revision: number): void {
    this.#mux.reportProgress(this, revision);
  }

  onCompacted(reason: { error: Error; compacted?: number }): void {
    this.#mux.endCompactedWatch(this, reason);
  }

  cancel(): void {
    this.#mux.cancel(this);
  }
}

export class WatchMux {
  readonly #endpoints: Endpoints;
  readonly #watches = new Map<bigint, RemoteWatch>();
  #nextId = 1n;
  #requests: RequestQueue<Request> | undefined;
  /** Whether the stream's member supports progress requests. */
  #progressSupport: Promise<boolean> | undefined;
  /** The resolved value of #progressSupport. */
  hasImmediateProgress = true;
  #running = false;
  #closed = false;
  #stop = new AbortController();
  #wake: (() => void) | undefined;

  constructor(endpoints: Endpoints) {
    this.#endpoints = endpoints;
  }

  watch(key: Uint8Array, options: WatchOptions, handler: WatchHandler): Watch {
    const watch = new RemoteWatch(this, this.#nextId++, key, options, handler);
    if (this.#closed) {
      queueMicrotask(() =>
        handler.closed({ error: new StoreError("unavailable", "the client is closed") }),
      );
      return watch;
    }
    this.#watches.set(watch.id, watch);
    if (this.#requests) this.#create(watch);
    else if (!this.#running) this.#run();
    return watch;
  }

  cancel(watch: RemoteWatch): void {
    if (this.#watches.get(watch.id) !== watch) return;
    this.#watches.delete(watch.id);
    this.#requests?.push({ requestUnion: { case: "cancelRequest", value: { watchId: watch.id } } });
    if (this.#watches.size === 0) this.#endStream();
  }

  requestProgress(watch: RemoteWatch): void {
    const requests = this.#requests;
    if (!requests) return;
    void this.#supportsProgress(requests).then((isSupported) => {
      if (this.#requests !== requests || !watch.wantsProgress) return;
      if (isSupported) requests.push({ requestUnion: { case: "progressRequest", value: {} } });
      else if (watch.nextRevision > 0) {
        watch.emulator ??= new ProgressEmulator(watch);
        watch.emulator.request();
      }
    });
  }

  #supportsProgress(requests: RequestQueue<Request>): Promise<boolean> {
    this.#progressSupport ??= supportsProgressRequests(this.#endpoints.channel).then(
      (isSupported) => {
        if (this.#requests === requests) this.hasImmediateProgress = isSupported;
        return isSupported;
      },
    );
    return this.#progressSupport;
  }

  /** Returns the store's current revision. Throws StoreError. */
  revision(): Promise<number> {
    return currentRevision(this.#endpoints);
  }

  /** Reports that all events up to the revision have been delivered. */
  reportProgress(watch: RemoteWatch, revision: number): void {
    if (this.#watches.get(watch.id) === watch) this.#progress(watch, revision);
  }

  /** Ends a watch whose missing events were compacted. */
  endCompactedWatch(watch: RemoteWatch, reason: { error: Error; compacted?: number }): void {
    if (this.#watches.get(watch.id) !== watch) return;
    this.#requests?.push({ requestUnion: { case: "cancelRequest", value: { watchId: watch.id } } });
    this.#end(watch, reason);
  }

  close(): void {
    this.#closed = true;
    this.#watches.clear();
    this.#endStream();
    this.#wake?.();
  }

  #endStream(): void {
    this.#requests?.end();
    this.#requests = undefined;
    this.#stop.abort();
    this.#stop = new AbortController();
  }

  async #run(): Promise<void> {
    this.#running = true;
    const backoff = new Backoff({ initial: 50, max: 5000, factor: 2, jitter: 0.5 });
    while (this.#watches.size > 0 && !this.#closed) {
      const { channel } = this.#endpoints;
      const requests = new RequestQueue<Request>();
      this.#requests = requests;
      this.#progressSupport = undefined;
      for (const watch of this.#watches.values()) this.#create(watch);
      try {
        const options = { signal: this.#stop.signal, headers: requireLeader };
        for await (const response of streamWithDecoder(
          channel,
          WatchService.method.watch,
          requests,
          options,
          decodeWatchResponse,
        )) {
          backoff.reset();
          this.#endpoints.markResponsive();
          if (isEvents(response)) this.#events(response);
          else this.#handle(response);
        }
      } catch (error) {
        if (this.#requests === requests) {
          if (!isUnreachable(error)) this.#failAll(error);
          this.#endpoints.failOver(channel, error);
        }
      }
      requests.end();
      if (this.#requests === requests) {
        this.#requests = undefined;
        const error = new StoreError("unavailable", "the connection to etcd was lost");
        for (const watch of [...this.#watches.values()]) {
          watch.options.onDisconnect?.();
          if (watch.options.closeOnDisconnect) this.#end(watch, { error });
        }
      }
      if (this.#watches.size === 0 || this.#closed) break;
      // Watch IDs are valid only within one stream.
      this.#renumber();
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, backoff.next());
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    this.#running = false;
  }

  #create(watch: RemoteWatch): void {
    const { end, prevKv, progressNotify } = watch.options;
    this.#requests?.push({
      requestUnion: {
        case: "createRequest",
        value: {
          key: watch.key,
          rangeEnd: end,
          startRevision: BigInt(watch.nextRevision),
          prevKv,
          progressNotify,
          watchId: watch.id,
          fragment: true,
        },
      },
    });
    // Check the version now, so that the first progress request need not wait.
    if (progressNotify && this.#requests) void this.#supportsProgress(this.#requests);
    if (watch.wantsProgress) this.requestProgress(watch);
  }

  #renumber(): void {
    const watches = [...this.#watches.values()];
    this.#watches.clear();
    for (const watch of watches) {
      watch.id = this.#nextId++;
      watch.fragments = [];
      this.#watches.set(watch.id, watch);
    }
  }

  /** Fails all watches, because the server rejected the stream. */
  #failAll(error: unknown): void {
    for (const watch of [...this.#watches.values()]) {
      watch.options.onDisconnect?.();
      this.#end(watch, { error: storeError(error) });
    }
  }

  #handle(r: WatchResponse): void {
    const revision = Number(r.header?.revision ?? 0n);
    if (r.watchId === NO_WATCH && !r.created) {
      for (const watch of this.#watches.values())
        if (watch.wantsProgress) this.#progress(watch, revision);
      return;
    }
    // etcd does not name the watch that it refuses, as for a token that its restart has invalidated.
    if (r.watchId === NO_WATCH && r.canceled)
      return this.#failAll(new StoreError("invalid", r.cancelReason));
    const watch = this.#watches.get(r.watchId);
    if (!watch) return;
    if (r.canceled) {
      const compacted = Number(r.compactRevision);
      const error = compacted
        ? new StoreError("compacted", "etcdserver: mvcc: required revision has been compacted")
        : new StoreError("invalid", r.cancelReason || "etcd canceled the watch");
      return this.#end(watch, compacted ? { compacted, error } : { error });
    }
    if (r.created) return this.#created(watch, revision);
    if (r.events.length === 0 && !r.fragment && watch.fragments.length === 0)
      return this.#progress(watch, revision);
    this.#deliver(watch, r.events.map(watchEvent), r.fragment);
  }

  #events({ watchId, events, fragment }: WatchEvents): void {
    const watch = this.#watches.get(BigInt(watchId));
    if (watch) this.#deliver(watch, events, fragment);
  }

  /** @param more whether further fragments follow */
  #deliver(watch: RemoteWatch, received: WatchEvent[], more: boolean): void {
    const events = watch.fragments.length > 0 ? watch.fragments.concat(received) : received;
    watch.fragments = more ? events : [];
    if (more) return;
    // Do not use the header's revision, which may be ahead of the events sent.
    const last = events.at(-1)!.kv.modRevision;
    watch.nextRevision = last + 1;
    this.#call(watch, () => watch.handler.events(events, last));
    watch.emulator?.onEventsDelivered();
  }

  #created(watch: RemoteWatch, revision: number): void {
    if (watch.nextRevision === 0) {
      watch.nextRevision = revision + 1;
      if (watch.wantsProgress) this.requestProgress(watch);
    }
    if (watch.created) return;
    watch.created = true;
    this.#call(watch, () => watch.handler.created?.(revision));
  }

  #progress(watch: RemoteWatch, revision: number): void {
    watch.wantsProgress = false;
    watch.nextRevision = Math.max(watch.nextRevision, revision + 1);
    this.#call(watch, () => watch.handler.progress?.(revision));
  }

  #end(watch: RemoteWatch, reason: { error?: Error; compacted?: number }): void {
    if (this.#watches.get(watch.id) !== watch) return;
    this.#watches.delete(watch.id);
    try {
      watch.handler.closed(reason);
    } catch (error) {
      logger("etcd-client").error("Watch handler failed", error);
    }
    if (this.#watches.size === 0) this.#endStream();
  }

  /** Calls a watch's handler. If the handler throws, only that watch is canceled. */
  #call(watch: RemoteWatch, run: () => void): void {
    try {
      run();
    } catch (error) {
      logger("etcd-client").error("Watch handler failed; canceling the watch", error);
      this.cancel(watch);
      watch.handler.closed({ error: error as Error });
    }
  }
}
