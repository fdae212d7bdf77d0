// Consistent reads from the cache: a read waits until the cache has every write that was
// acknowledged before it began.
import type { RangeOptions, RangeResult } from "../../client/etcd/store-client.ts";
import { Buffer } from "../../platform/buffer.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { CoalescedTask } from "./coalesced-task.ts";
import { tooLargeResourceVersion } from "./errors.ts";

/** Milliseconds that a read waits for the cache. */
const BLOCK_TIMEOUT = 3000;
/**
 * Milliseconds to wait for events before a progress request, on stores where that request is
 * expensive.
 */
const PROGRESS_REQUEST_DELAY = 50;

/** The storage operations that consistent reads need. */
export interface ConsistentReadBackend {
  /** Reads a range from etcd. etcd errors are converted to StatusErrors. */
  range(key: Uint8Array, options: RangeOptions): Promise<RangeResult>;
  /** Requests a progress notification for the cache's watch. */
  requestProgress(): void;
  /** Whether the store answers progress requests immediately. */
  readonly hasImmediateProgress: boolean;
  /** Whether a read is a round trip over a connection. */
  readonly isRemote?: boolean | undefined;
}

/** A key range, and the number of its keys in the cache. */
export interface CachedRange {
  readonly key: Uint8Array;
  readonly end: Uint8Array;
  size(): number;
}

interface Waiter {
  /** Whether the wait is over. Checked whenever the cache advances. */
  isDone(): boolean;
  wake(): void;
}

export class ConsistentReader {
  readonly #backend: ConsistentReadBackend;
  readonly #cachedRange: Pick<CachedRange, "key">;
  #revision = 0;
  #ended = false;
  #waiters: Waiter[] = [];
  #pendingRevisionRead: Promise<number> | undefined;
  readonly #changeQueries = new Map<string, CoalescedTask<RangeResult>>();

  /**
   * @param cachedRange the key range of the whole cache; its first key is read to get etcd's
   *   current revision
   */
  constructor(backend: ConsistentReadBackend, cachedRange: Pick<CachedRange, "key">) {
    this.#backend = backend;
    this.#cachedRange = cachedRange;
  }

  /** The cache has seen every change up to this revision. */
  get revision(): number {
    return this.#revision;
  }

  /** Records the cache's new revision, and wakes waiters. */
  advance(revision: number): void {
    this.#revision = revision;
    if (this.#waiters.length === 0) return;
    const due = this.#waiters.filter((w) => w.isDone());
    if (due.length === 0) return;
    this.#waiters = this.#waiters.filter((w) => !due.includes(w));
    for (const w of due) w.wake();
  }

  /** Resets the revision when the cache is discarded. */
  reset(): void {
    this.#revision = 0;
  }

  /** Releases all waiters at shutdown. */
  end(): void {
    this.#ended = true;
    for (const w of this.#waiters.splice(0)) w.wake();
  }

  /** Waits until the cache has seen a revision. As upstream, throws 504 on timeout. */
  waitForRevision(revision: number): Promise<void> {
    if (this.#revision >= revision) return Promise.resolve();
    this.#backend.requestProgress();
    return this.#wait(revision, () => this.#revision >= revision);
  }

  /**
   * Like `waitForRevision`, but sends no progress request. Use it for a revision that is known to
   * produce a watch event.
   */
  waitForEvent(revision: number): Promise<void> {
    return this.#wait(revision, () => this.#revision >= revision);
  }

  /** Waits until the cache contains every write that was acknowledged before this call. */
  async waitUntilFresh(): Promise<void> {
    await this.waitForRevision(await this.#storeRevision());
  }

  /**
   * Calls `read` once, when the cached range equals the store's at some time since this call.
   * `read` must be synchronous. `direct` reads from the store instead, if that is cheaper than
   * waiting for the cache.
   */
  async consistentRead<T>(
    range: CachedRange,
    read: () => T,
    direct?: () => Promise<T>,
  ): Promise<T> {
    const storeRevision = await this.#storeRevision();
    if (this.#revision >= storeRevision) return read();
    if (this.#backend.hasImmediateProgress) {
      await this.waitForRevision(storeRevision);
      return read();
    }
    return direct ? direct() : this.#readByComparison(range, read);
  }

  /** Whether the cache contains every write that was acknowledged before this call. */
  async isFresh(): Promise<boolean> {
    return this.#revision >= (await this.#storeRevision());
  }

  /**
   * Reads etcd's current revision. Calls in the same tick share one read, which is safe because the
   * read starts after all of them. A remote store is asked once for all connections that are
   * readable, since its socket is written only after them anyway.
   */
  #storeRevision(): Promise<number> {
    this.#pendingRevisionRead ??= (this.#backend.isRemote ? nextTurn() : Promise.resolve()).then(
      async () => {
        this.#pendingRevisionRead = undefined;
        return (await this.#backend.range(this.#cachedRange.key, { limit: 1, keysOnly: true }))
          .revision;
      },
    );
    return this.#pendingRevisionRead;
  }

  /**
   * A consistent read without progress notifications. At revision S, the store returns the range's
   * key count and the keys that changed since the cache's revision, the newest at revision M. A
   * cache between M and S has all keys as they were at S, plus possibly some that were deleted
   * since. So it equals the store once the counts match, which ordinary watch events bring about.
   */
  async #readByComparison<T>(range: CachedRange, read: () => T): Promise<T> {
    const { revision, kvs, count } = await this.#changes(range);
    const newest = kvs.reduce((max, kv) => Math.max(max, kv.modRevision), 0);
    const matchesStore = () =>
      this.#revision >= revision ||
      (this.#revision >= newest && this.#revision > 0 && range.size() === count);
    if (matchesStore()) return read();
    const timer = setTimeout(() => this.#backend.requestProgress(), PROGRESS_REQUEST_DELAY);
    let result: { value: T } | undefined;
    try {
      // Read synchronously as soon as the cache matches. The next event could add a key that etcd
      // had already deleted before this call.
      await this.#wait(revision, matchesStore, () => {
        result = { value: read() };
      });
    } finally {
      clearTimeout(timer);
    }
    return result ? result.value : read();
  }

  /** Queries the keys that changed since the cache's revision. Concurrent callers share a query. */
  async #changes(range: CachedRange): Promise<RangeResult> {
    const name = Buffer.from(range.key).toString("latin1");
    let query = this.#changeQueries.get(name);
    if (!query) {
      query = new CoalescedTask(() =>
        this.#backend.range(range.key, {
          end: range.end,
          keysOnly: true,
          minModRevision: this.#revision + 1,
        }),
      );
      this.#changeQueries.set(name, query);
    }
    try {
      return await query.call();
    } finally {
      // Clients choose the ranges, so their number has no limit.
      if (query.isIdle) this.#changeQueries.delete(name);
    }
  }

  async #wait(revision: number, isDone: () => boolean, onDone?: () => void): Promise<void> {
    if (isDone()) return onDone?.();
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    const waiter: Waiter = {
      isDone,
      wake: () => {
        try {
          onDone?.();
          resolve(true);
        } catch (error) {
          reject(error);
        }
      },
    };
    this.#waiters.push(waiter);
    const timer = setTimeout(() => {
      this.#waiters = this.#waiters.filter((w) => w !== waiter);
      resolve(false);
    }, BLOCK_TIMEOUT);
    try {
      if (!(await promise) && !this.#ended) throw tooLargeResourceVersion(revision, this.#revision);
    } finally {
      clearTimeout(timer);
    }
  }
}
