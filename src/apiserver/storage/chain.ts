import type { KubeObject } from "../../api/object.ts";
import type { Storage } from "./storage.ts";
import type { TxnPart } from "./txn-part.ts";
import type { WatchCache } from "./watch-cache.ts";

/** An object's state after all in-flight writes. */
interface PendingState {
  last: KubeObject;
  inFlight: number;
}

export interface PipelinedUpdate {
  readonly txnPart: TxnPart;
  /** Call when the write ends, with undefined if its outcome is unknown. */
  settle(stored: boolean | undefined): void;
}

/**
 * Pipelines transactions that all update one secondary object, such as a ResourceQuota. Each
 * compares against the value that its predecessor writes, so it fails and is retried if the
 * predecessor failed.
 */
export class PipelinedUpdates {
  readonly #pending = new Map<string, PendingState>();

  /** The object, including in-flight changes. */
  latest(watchCache: WatchCache, key: string): KubeObject | undefined {
    return this.#pending.get(`${watchCache.prefix}/${key}`)?.last ?? watchCache.get(key)?.object;
  }

  /** Appends an update of the object that `latest` just returned. */
  add(
    storage: Storage,
    watchCache: WatchCache,
    key: string,
    { metadata, ...rest }: KubeObject,
  ): PipelinedUpdate {
    const id = `${watchCache.prefix}/${key}`;
    const known = this.#pending.get(id);
    const next = { ...rest, metadata: { ...metadata, resourceVersion: undefined } } as KubeObject;
    const txnPart = storage.txnPart(
      watchCache,
      key,
      known?.last ?? watchCache.get(key)?.revision ?? 0,
      next,
    );
    const state = known ?? { last: next, inFlight: 0 };
    state.last = next;
    state.inFlight++;
    this.#pending.set(id, state);
    return {
      txnPart,
      settle: (stored) => {
        state.inFlight--;
        // Once all writes are stored, the cache is current. After a failure, all later updates in
        // the pipeline fail too.
        if ((!stored || state.inFlight === 0) && this.#pending.get(id) === state)
          this.#pending.delete(id);
      },
    };
  }
}
