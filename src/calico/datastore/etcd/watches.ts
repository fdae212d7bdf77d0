// The datastore's watches. The etcd client resumes them silently, so a periodic read finds out
// whether etcd is down, or has been restored to an earlier revision.
import { gone } from "../../../api/status.ts";
import type { StoreClient, WatchEvent } from "../../../client/etcd.ts";
import { logger } from "../../../platform/log.ts";
import { MessageQueue } from "../../../rpc/model/queue.ts";

/** In milliseconds. */
const PROBE_INTERVAL = 2000;
/** A key that a user with access to Calico's prefix may read. */
const PROBE_KEY = "/calico/resources/v3/projectcalico.org/clusterinformations/default";

const log = logger("calico");
const noFlowControl = (): void => {};

export class Watches {
  /** Set while etcd does not respond. */
  trouble: string | undefined;
  readonly #store: StoreClient;
  readonly #queues = new Set<MessageQueue<WatchEvent[]>>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  #newestRevision = 0;

  constructor(store: StoreClient) {
    this.#store = store;
  }

  /** Yields the events after a revision. Throws Gone if the caller has to list again. */
  async *follow(
    range: { key: Uint8Array; end: Uint8Array },
    after: number,
    signal: AbortSignal,
    opened?: () => void,
  ): AsyncIterable<WatchEvent> {
    if (signal.aborted) return;
    const queue = new MessageQueue<WatchEvent[]>(noFlowControl, noFlowControl);
    const watch = this.#store.watch(
      range.key,
      { end: range.end, startRevision: after && after + 1, prevKv: true },
      {
        created: () => opened?.(),
        events: (events, revision) => {
          this.#newestRevision = Math.max(this.#newestRevision, revision);
          queue.push(events, 0);
        },
        closed: ({ compacted, error }) => {
          if (compacted) queue.end(gone(`etcd has compacted the revisions before ${compacted}`));
          // A stream keeps the token that it was opened with. Listing again renews the token.
          else this.#expireAll(error?.message ?? "etcd closed the watch");
        },
      },
    );
    const stop = (): void => queue.end();
    signal.addEventListener("abort", stop);
    this.#queues.add(queue);
    this.#newestRevision = Math.max(this.#newestRevision, after);
    this.#scheduleProbe();
    try {
      for await (const events of queue) yield* events;
    } finally {
      signal.removeEventListener("abort", stop);
      this.#queues.delete(queue);
      watch.cancel();
    }
  }

  #expireAll(reason: string): void {
    for (const queue of this.#queues) queue.end(gone(reason));
  }

  #scheduleProbe(): void {
    this.#timer ??= setTimeout(async () => {
      if (this.#queues.size > 0) await this.#probe();
      this.#timer = undefined;
      if (this.#queues.size > 0) this.#scheduleProbe();
    }, PROBE_INTERVAL).unref();
  }

  async #probe(): Promise<void> {
    const seen = this.#newestRevision;
    try {
      const { revision } = await this.#store.range(Buffer.from(PROBE_KEY), { keysOnly: true });
      if (this.trouble) log.info("Reconnected to etcd");
      this.trouble = undefined;
      if (revision >= seen) return;
      this.#newestRevision = revision;
      this.#expireAll("etcd was restored to an earlier revision");
    } catch (error) {
      const err = (error as Error).message;
      if (!this.trouble)
        log.warn("Failed to reach etcd; keeping the current routes and policies", { err });
      this.trouble = `failed to reach etcd: ${err}`;
    }
  }
}
