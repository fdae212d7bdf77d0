import type { KubeObject } from "../../api/object.ts";
import type { Storage } from "./storage.ts";
import type { TxnPart } from "./txn-part.ts";
import type { WatchCache } from "./watch-cache.ts";

/** An object's state after all in-flight writes. */
interface Chain {
  last: KubeObject;
  inFlight: number;
}

export interface Link {
  readonly txnPart: TxnPart;
  /** Call when the write ends, with undefined if its outcome is unknown. */
  settle(stored: boolean | undefined): void;
}

/**
 * Pipelines transactions that all update one secondary object, such as a ResourceQuota. Each compares against the value
 * that its predecessor writes, so it fails and is retried if the predecessor failed.
 */
export class Chains {
  readonly #chains = new Map<string, Chain>();

  /** The object, including in-flight changes. */
  latest(watchCache: WatchCache, key: string): KubeObject | undefined {
    return this.#chains.get(`${watchCache.prefix}/${key}`)?.last ?? watchCache.get(key)?.object;
  }

  /** Appends an update of the object that `latest` just returned. */
  add(storage: Storage, watchCache: WatchCache, key: string, { metadata, ...rest }: KubeObject): Link {
    const id = `${watchCache.prefix}/${key}`;
    const known = this.#chains.get(id);
    const next = { ...rest, metadata: { ...metadata, resourceVersion: undefined } } as KubeObject;
    const txnPart = storage.txnPart(watchCache, key, known?.last ?? watchCache.get(key)?.revision ?? 0, next);
    const chain = known ?? { last: next, inFlight: 0 };
    chain.last = next;
    chain.inFlight++;
    this.#chains.set(id, chain);
    return {
      txnPart,
      settle: (stored) => {
        chain.inFlight--;
        // Once all writes are stored, the cache is current. After a failure, all later links fail too.
        if ((!stored || chain.inFlight === 0) && this.#chains.get(id) === chain) this.#chains.delete(id);
      },
    };
  }
}
