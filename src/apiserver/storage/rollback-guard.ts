// Notices an etcd that has gone back to an earlier revision, because it lost its data or was
// restored. The cache's watch would wait for a future revision and miss every write. The cache is
// not reloaded then: it may be the last copy, and kubelets would stop the pods that it no longer has.
import { serviceUnavailable } from "../../api/status.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock, type Timer, UNREF } from "../../platform/time/clock.ts";
import { CoalescedTask } from "./coalesced-task.ts";

const log = logger("kube-apiserver");
/** Milliseconds between two checks, while etcd is unreachable or behind the cache. */
const INTERVAL = 1000;

export interface GuardedCache {
  revision(): number;
  /** A linearizable read of etcd's revision. */
  storeRevision(): Promise<number>;
  /** Whether etcd has any of the cluster's keys. */
  storeHasKeys(): Promise<boolean>;
  /** Stops following etcd. */
  freeze(): void;
  reload(): void;
}

export class RollbackGuard {
  readonly #cache: GuardedCache;
  readonly #clock: Clock;
  readonly #check = new CoalescedTask(() => this.#compare());
  #disconnects = 0;
  /** The number of disconnects before the last check that etcd passed. */
  #checkedDisconnects = 0;
  #timer: Timer | undefined;
  #stopped = false;
  /** Set while etcd is known to lack what the cache has. */
  problem: string | undefined;

  constructor(cache: GuardedCache, clock: Clock = realClock) {
    this.#cache = cache;
    this.#clock = clock;
  }

  /** Whether etcd has passed a check since the last disconnect. */
  get #isVerified(): boolean {
    return this.#checkedDisconnects === this.#disconnects && this.problem === undefined;
  }

  /** No etcd loses data without a restart, so checks are needed only after a disconnect. */
  onDisconnect(): void {
    this.#disconnects++;
    this.#scheduleCheck();
  }

  /** Runs a write. Throws 503 if etcd has gone back. */
  async write<T extends { revision: number }>(send: () => Promise<T>): Promise<T> {
    if (this.problem === undefined && !this.#isVerified) await this.#check.call();
    this.throwIfLost();
    const cached = this.#cache.revision();
    const result = await send();
    if (result.revision >= cached) return result;
    // The write was waiting for the connection when it broke.
    this.#freeze(result.revision, cached);
    throw serviceUnavailable(this.problem!);
  }

  throwIfLost(): void {
    if (this.problem !== undefined) throw serviceUnavailable(this.problem);
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #scheduleCheck(): void {
    if (this.#stopped || this.#isVerified) return;
    const run = async (): Promise<void> => {
      await this.#check.call().catch((err: unknown) => {
        log.info("Failed to compare etcd's revision with the cache's; will retry", { err }, 4);
      });
      this.#timer = undefined;
      this.#scheduleCheck();
    };
    this.#timer ??= this.#clock.after(INTERVAL, () => void run(), UNREF);
  }

  async #compare(): Promise<void> {
    // Both are taken first, since the cache may advance past the result during the read.
    const disconnects = this.#disconnects;
    const cached = this.#cache.revision();
    const stored = await this.#cache.storeRevision();
    if (stored < cached) return this.#freeze(stored, cached);
    if (this.problem !== undefined) {
      // Other clients of an empty etcd raise its revision too.
      if (!(await this.#cache.storeHasKeys())) return;
      log.info("etcd has caught up with the cache's revision; reloading the cache");
      this.problem = undefined;
      this.#cache.reload();
    }
    this.#checkedDisconnects = disconnects;
  }

  #freeze(stored: number, cached: number): void {
    if (this.problem !== undefined) return;
    this.problem = `etcd has lost data: its revision went back from ${cached} to ${stored}. Writes are refused, and reads return the objects from before. Export what you need with kubectl get --chunk-size=0, restore etcd, and restart the API server`;
    log.error("Stopped following etcd", new Error(this.problem));
    this.#cache.freeze();
    this.#scheduleCheck();
  }
}
