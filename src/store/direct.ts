// The store's in-process client. It neither encodes nor copies, so callers must not modify what it
// returns.

import { storeError as classify } from "../client/etcd/errors.ts";
import {
  type Compare,
  type Op,
  type OpResult,
  type RangeOptions,
  type RangeResult,
  type StoreClient,
  StoreError,
  type StoreMember,
  type TxnResult,
  type Watch,
  type WatchEvent,
  type WatchHandler,
  type WatchOptions,
} from "../client/etcd/store-client.ts";
import { logger } from "../platform/log.ts";
import { type Clock, every, type Timer, UNREF } from "../platform/time/clock.ts";
import { onNextTurn } from "../platform/time/timers.ts";
import type { Watches } from "./member/watches.ts";
import type { Alarm, Command, ResultOf } from "./model/command.ts";
import { rpcError } from "./model/rpc-errors.ts";
import { VERSION } from "./model/version.ts";
import { checkRange, checkTxn } from "./mvcc/check.ts";
import { Refused } from "./mvcc/errors.ts";
import { isReadOnly } from "./mvcc/txn.ts";
import type { Event, MvccTxnResult } from "./mvcc/types.ts";
import type { StateMachine } from "./state/machine.ts";

export const storeError = (error: unknown): Error => classify(rpcError(error));

/** The interval of progress notifications on an idle watch, in milliseconds. */
const PROGRESS_INTERVAL = 60_000;

/** The part of a member that the client uses. */
export interface DirectHost {
  readonly clock: Clock;
  readonly running: boolean;
  readonly state: StateMachine;
  readonly watches: Watches;
  readonly consensus: { readBarrier(): Promise<void> | undefined };
  readonly leaseKeeper: { renew(id: bigint): Promise<number> };
  readonly alarms: readonly Alarm[];
  readonly failure: string | undefined;
  /** Absent for an in-memory store. */
  members?(): Promise<StoreMember[]>;
  propose<C extends Command>(command: C): Promise<ResultOf<C>>;
  grantLease(ttl: number, id: bigint): Promise<ResultOf<Command & { type: "leaseGrant" }>>;
  compact(revision: number, physical?: boolean): Promise<unknown>;
}

export class DirectClient implements StoreClient {
  readonly #owner: { readonly member: DirectHost };
  readonly #watches = new Set<DirectWatch>();
  #closed = false;

  /** @param owner may replace its member */
  constructor(owner: { readonly member: DirectHost }) {
    this.#owner = owner;
  }

  get #member(): DirectHost {
    return this.#owner.member;
  }

  async range(key: Uint8Array, options: RangeOptions = {}): Promise<RangeResult> {
    return this.#run(async () => {
      const request = { key, ...options };
      checkRange(request);
      if (!options.serializable) await this.#member.consensus.readBarrier();
      const loading = this.#member.state.mvcc.preload(request);
      if (loading) await loading;
      return this.#member.state.mvcc.range(request);
    });
  }

  async txn(compare: Compare[], success: Op[], failure: Op[] = []): Promise<TxnResult> {
    return this.#run(async () => {
      const request = { compare, success, failure };
      checkTxn(request);
      if (!isReadOnly(request))
        return resultOf(await this.#member.propose({ type: "txn", ...request }));
      await this.#member.consensus.readBarrier();
      return resultOf(this.#member.state.read(request));
    });
  }

  watch(key: Uint8Array, options: WatchOptions, handler: WatchHandler): Watch {
    const watch = new DirectWatch(this.#member, key, options, handler, () =>
      this.#watches.delete(watch),
    );
    this.#watches.add(watch);
    watch.start(
      this.#closed || !this.#member.running
        ? new StoreError("unavailable", "etcdserver: server stopped")
        : undefined,
    );
    return watch;
  }

  leaseGrant(ttl: number, id?: bigint): Promise<{ id: bigint; ttl: number }> {
    return this.#run(async () => {
      const granted = await this.#member.grantLease(ttl, id ?? 0n);
      return { id: granted.id, ttl: granted.ttl };
    });
  }

  leaseKeepAlive(id: bigint): Promise<{ ttl: number }> {
    return this.#run(async () => {
      const ttl = await this.#member.leaseKeeper.renew(id);
      if (ttl === 0) throw new Refused("lease-not-found");
      return { ttl };
    });
  }

  leaseRevoke(id: bigint): Promise<void> {
    return this.#run(async () => {
      await this.#member.propose({ type: "leaseRevoke", id });
    });
  }

  compact(revision: number, options: { physical?: boolean } = {}): Promise<void> {
    return this.#run(async () => {
      await this.#member.compact(revision, options.physical);
    });
  }

  async status(): Promise<{ revision: number; dbSize: number; version: string; errors: string[] }> {
    const { mvcc, size } = this.#member.state;
    const errors = this.#member.alarms.map(
      (a) => `memberID:${a.memberId} alarm:${a.kind.toUpperCase()} `,
    );
    if (this.#member.failure) errors.push(this.#member.failure);
    return { revision: mvcc.revision, dbSize: size, version: VERSION, errors };
  }

  members(): Promise<StoreMember[]> {
    return this.#run(async () => this.#member.members?.() ?? []);
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const watch of [...this.#watches]) watch.cancel();
  }

  async #run<T>(call: () => Promise<T>): Promise<T> {
    if (this.#closed || !this.#member.running)
      throw new StoreError("unavailable", "etcdserver: server stopped");
    try {
      return await call();
    } catch (error) {
      throw storeError(error);
    }
  }
}

function resultOf(answer: MvccTxnResult): TxnResult {
  return answer as { revision: number; succeeded: boolean; results: OpResult[] };
}

const withoutPrevious = (event: Event): WatchEvent =>
  event.prevKv ? { type: event.type, kv: event.kv } : event;

class DirectWatch implements Watch {
  readonly #member: DirectHost;
  readonly #key: Uint8Array;
  readonly #options: WatchOptions;
  readonly #handler: WatchHandler;
  readonly #onEnd: () => void;
  #watcher: ReturnType<Watches["add"]> | undefined;
  #timer: Timer | undefined;
  #progressRequested = false;
  #isIdle = true;
  #ended = false;

  constructor(
    member: DirectHost,
    key: Uint8Array,
    options: WatchOptions,
    handler: WatchHandler,
    onEnd: () => void,
  ) {
    this.#member = member;
    this.#key = key;
    this.#options = options;
    this.#handler = handler;
    this.#onEnd = onEnd;
  }

  start(startError: Error | undefined): void {
    const startRevision = this.#options.startRevision || this.#member.state.mvcc.revision + 1;
    // Handlers must not be called before watch() has returned.
    queueMicrotask(() => {
      if (this.#ended) return;
      if (startError) return this.#end({ error: startError });
      this.#call(() => this.#handler.created?.(this.#member.state.mvcc.revision));
      if (this.#ended) return;
      this.#watcher = this.#member.watches.add(
        { key: this.#key, end: this.#options.end, startRevision },
        {
          events: (events, revision) => {
            this.#isIdle = false;
            const delivered = this.#options.prevKv ? [...events] : events.map(withoutPrevious);
            this.#call(() => this.#handler.events(delivered, revision));
            this.#notifyProgress();
          },
          compacted: (compacted) =>
            this.#end({
              compacted,
              error: new StoreError("compacted", new Refused("compacted").message),
            }),
          closed: (error) => this.#end({ error: storeError(error) as Error }),
        },
      );
      if (this.#options.progressNotify) {
        this.#timer = every(
          this.#member.clock,
          PROGRESS_INTERVAL,
          () => {
            if (this.#isIdle) this.requestProgress();
            this.#isIdle = true;
          },
          UNREF,
        );
      }
    });
  }

  readonly hasImmediateProgress = true;

  requestProgress(): void {
    this.#progressRequested = true;
    queueMicrotask(() => this.#notifyProgress());
  }

  cancel(): void {
    this.#end(undefined);
  }

  /** An unsynced watcher reports progress once it has caught up. */
  #notifyProgress(): void {
    if (this.#ended || !this.#progressRequested) return;
    if (!this.#watcher || !this.#member.watches.isCurrent(this.#watcher)) {
      onNextTurn(() => this.#notifyProgress());
      return;
    }
    this.#progressRequested = false;
    this.#call(() => this.#handler.progress?.(this.#member.state.mvcc.revision));
  }

  #end(reason: { error?: Error; compacted?: number } | undefined): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#timer?.cancel();
    if (this.#watcher) this.#member.watches.remove(this.#watcher);
    this.#onEnd();
    if (reason) this.#call(() => this.#handler.closed(reason));
  }

  /** A handler that throws only cancels its own watch. */
  #call(run: () => void): void {
    try {
      run();
    } catch (error) {
      logger("etcd").error("Watch handler failed; canceling the watch", error);
      const wasEnded = this.#ended;
      this.#end(undefined);
      if (!wasEnded) this.#handler.closed({ error: error as Error });
    }
  }
}
