// Compacts an external etcd before it reaches its quota. The periodic rounds keep five to ten
// minutes of history, and controllers without a rate limit can write more than the quota in that time.
import { DEFAULT_QUOTA, isCompactionDue } from "../../client/etcd/compaction.ts";
import { type StoreClient, StoreError, type StoreSpace } from "../../client/etcd/store-client.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { every, realClock, type Timer, UNREF } from "../../platform/time/clock.ts";

const log = logger("kube-apiserver");
/** Milliseconds between two checks. */
const INTERVAL = 1000;
/**
 * The bytes by which etcd must have grown before a guessed quota justifies a compaction. Halfway to
 * that quota can be only a few writes away.
 */
const MIN_GROWTH: number = DEFAULT_QUOTA / 8;

interface Source {
  readonly client: Pick<StoreClient, "space" | "compact">;
  /** The revision that the watch cache has reached. */
  readonly revision: number;
}

export class EarlyCompactor {
  readonly #source: Source;
  readonly #failures = new FailureLog({ log, recovery: "Checking the size of etcd works again" });
  /** The smallest size in use since the last compaction. */
  #baseline = 0;
  /** The previous check's revision, which other watchers have had time to see. */
  #previousRevision = 0;
  /** Whether etcd has been larger than its default quota, and so has another. */
  #hasOutgrownDefault = false;
  #timer: Timer | undefined;

  constructor(source: Source) {
    this.#source = source;
  }

  start(): void {
    const check = (): Promise<void> =>
      this.check().then(
        () => this.#failures.succeeded(),
        (error: unknown) => {
          if (this.#timer) this.#failures.failed("Failed to compact etcd early; will retry", error);
        },
      );
    this.#timer = every(realClock, INTERVAL, check, UNREF);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  async check(): Promise<void> {
    const { client } = this.#source;
    const revision = this.#previousRevision;
    this.#previousRevision = this.#source.revision;
    if (revision === 0 || revision === this.#previousRevision) return;
    const space = await client.space?.();
    if (!space) return;
    this.#baseline = Math.min(this.#baseline, space.used);
    if (!this.#isDue(space)) return;
    await client.compact(revision, { physical: true }).catch((error: unknown) => {
      // Another API server was first, or etcd goes on after the request's timeout.
      const isExpected = error instanceof StoreError && /compacted|deadline/.test(error.reason);
      if (!isExpected) throw error;
    });
    // etcd reports freed pages some commits later, and the next checks lower this.
    this.#baseline = space.used;
    log.info("Compacted etcd early to stay within its space quota", { revision, ...space });
  }

  #isDue({ used, quota }: StoreSpace): boolean {
    if (quota !== undefined) return isCompactionDue(used, this.#baseline, quota);
    this.#hasOutgrownDefault ||= used > DEFAULT_QUOTA;
    if (this.#hasOutgrownDefault || used - this.#baseline < MIN_GROWTH) return false;
    return isCompactionDue(used, this.#baseline, DEFAULT_QUOTA);
  }
}
