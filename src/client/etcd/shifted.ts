// Adds a constant to all revisions of an etcd. Objects that are copied into an etcd get that etcd's
// revisions, which no API can raise, and resourceVersions must not go back.
import { Buffer } from "../../platform/buffer.ts";
import {
  type Compare,
  type KeyValue,
  type Op,
  type OpResult,
  type RangeOptions,
  type RangeResult,
  type StoreClient,
  StoreError,
  type StoreMember,
  type StoreSpace,
  type TxnResult,
  type Watch,
  type WatchHandler,
  type WatchOptions,
} from "./store-client.ts";

/** Its value is a revision, which the API servers of other clusters in the same etcd read. */
const compactionKey = Buffer.from("compact_rev_key");

const compacted = (): StoreError =>
  new StoreError("compacted", "etcdserver: mvcc: required revision has been compacted");

/** Revisions up to the offset are those of an earlier store, and count as compacted. */
export class ShiftedStore implements StoreClient {
  readonly isRemote = true;
  readonly #store: StoreClient;
  readonly #offset: number;

  constructor(store: StoreClient, offset: number) {
    this.#store = store;
    this.#offset = offset;
  }

  async range(key: Uint8Array, options: RangeOptions = {}): Promise<RangeResult> {
    return this.#shiftRange(await this.#store.range(key, this.#unshiftRange(options)));
  }

  async txn(compare: Compare[], success: Op[], failure: Op[] = []): Promise<TxnResult> {
    const { revision, succeeded, results } = await this.#store.txn(
      compare.map((each) => this.#unshiftCompare(each)),
      success.map((op) => this.#unshiftOp(op)),
      failure.map((op) => this.#unshiftOp(op)),
    );
    return {
      revision: this.#shift(revision),
      succeeded,
      results: results.map((result) => this.#shiftResult(result)),
    };
  }

  watch(key: Uint8Array, options: WatchOptions, handler: WatchHandler): Watch {
    if (this.#isEarlier(options.startRevision)) return compactedWatch(handler, this.#shift(1));
    const startRevision = this.#unshift(options.startRevision);
    const shifting: WatchHandler = {
      created: (revision) => handler.created?.(this.#shift(revision)),
      events: (events, revision) => {
        const shifted = events.map(({ type, kv, prevKv }) => ({
          type,
          kv: this.#shiftPair(kv),
          prevKv: prevKv && this.#shiftPair(prevKv),
        }));
        handler.events(shifted, this.#shift(revision));
      },
      progress: (revision) => handler.progress?.(this.#shift(revision)),
      closed: ({ error, compacted }) =>
        handler.closed({ error, compacted: compacted && this.#shift(compacted) }),
    };
    return this.#store.watch(key, { ...options, startRevision }, shifting);
  }

  leaseGrant(ttl: number, id?: bigint): Promise<{ id: bigint; ttl: number }> {
    return this.#store.leaseGrant(ttl, id);
  }

  leaseKeepAlive(id: bigint): Promise<{ ttl: number }> {
    return this.#store.leaseKeepAlive(id);
  }

  leaseRevoke(id: bigint): Promise<void> {
    return this.#store.leaseRevoke(id);
  }

  async compact(revision: number, options?: { physical?: boolean }): Promise<void> {
    if (this.#isEarlier(revision)) throw compacted();
    await this.#store.compact(this.#unshift(revision), options);
  }

  async status(): ReturnType<StoreClient["status"]> {
    const status = await this.#store.status();
    return { ...status, revision: this.#shift(status.revision) };
  }

  async space(): Promise<StoreSpace | undefined> {
    return this.#store.space?.();
  }

  async members(): Promise<StoreMember[]> {
    return this.#store.members?.() ?? [];
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  #isEarlier(revision = 0): boolean {
    return revision > 0 && revision <= this.#offset;
  }

  /** 0 means "none" or "the latest". */
  #shift(revision: number): number {
    return revision > 0 ? revision + this.#offset : revision;
  }

  /** An earlier store's revision becomes 1, which is below that of every key. */
  #unshift(revision = 0): number {
    return revision > 0 ? Math.max(1, revision - this.#offset) : revision;
  }

  #shiftPair({ key, value, createRevision, modRevision, version, lease }: KeyValue): KeyValue {
    return {
      key,
      value,
      createRevision: this.#shift(createRevision),
      modRevision: this.#shift(modRevision),
      version,
      lease,
    };
  }

  #shiftRange<R extends RangeResult>(result: R): R {
    const kvs = result.kvs.map((kv) => this.#shiftPair(kv));
    return { ...result, kvs, revision: this.#shift(result.revision) };
  }

  #shiftResult(result: OpResult): OpResult {
    if (result.type === "range") return this.#shiftRange(result);
    if (result.type === "delete")
      return { ...result, prevKvs: result.prevKvs.map((kv) => this.#shiftPair(kv)) };
    return result.prevKv ? { ...result, prevKv: this.#shiftPair(result.prevKv) } : result;
  }

  #unshiftRange<O extends RangeOptions>(options: O): O {
    if (this.#isEarlier(options.revision)) throw compacted();
    return {
      ...options,
      revision: this.#unshift(options.revision),
      minModRevision: this.#unshift(options.minModRevision),
    };
  }

  #unshiftCompare(compare: Compare): Compare {
    if (compare.target !== "modRevision" && compare.target !== "createRevision") return compare;
    return { ...compare, value: this.#unshift(compare.value) };
  }

  #unshiftOp(op: Op): Op {
    if (op.type === "range") return this.#unshiftRange(op);
    if (op.type !== "put" || !compactionKey.equals(op.key)) return op;
    const revision = this.#unshift(Number(Buffer.from(op.value).toString()));
    return { ...op, value: Buffer.from(String(revision)) };
  }
}

function compactedWatch(handler: WatchHandler, oldest: number): Watch {
  let isCanceled = false;
  // Handlers must not be called before watch() has returned.
  queueMicrotask(() => {
    if (!isCanceled) handler.closed({ error: compacted(), compacted: oldest });
  });
  return {
    hasImmediateProgress: true,
    requestProgress() {},
    cancel() {
      isCanceled = true;
    },
  };
}
