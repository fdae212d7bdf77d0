// Finds an object that probably has the same template as another, so that they can share memory
// when the pods of several workloads are written in turn.
import type { KubeObject } from "../../api/object.ts";
import type { WatchCache } from "./watch-cache.ts";

/** Beyond this many name prefixes, all are forgotten. That costs one more copy of each template. */
const MAX_PREFIXES = 8192;
/** The number of characters that generateName appends. */
const RANDOM_SUFFIX_LENGTH = 5;

/** A key without the random suffix or the ordinal that tells the pods of a workload apart. */
function prefixOf(key: string): string {
  const nameStart = key.indexOf("/") + 1;
  const dash = key.lastIndexOf("-");
  const end = dash >= nameStart ? dash : key.length - RANDOM_SUFFIX_LENGTH;
  return key.slice(0, Math.max(nameStart, end));
}

export class Siblings {
  /** The last key of each collection and name prefix. Keys keep no deleted object alive. */
  readonly #lastKeys = new Map<string, string>();

  /** Records a key, and returns the object of the previous other key with its prefix, if any. */
  swap(watchCache: WatchCache, key: string): KubeObject | undefined {
    const prefix = `${watchCache.prefix}/${prefixOf(key)}`;
    const last = this.#lastKeys.get(prefix);
    if (last === key) return undefined;
    if (last === undefined && this.#lastKeys.size >= MAX_PREFIXES) this.#lastKeys.clear();
    this.#lastKeys.set(prefix, key);
    return last === undefined ? undefined : watchCache.get(last)?.object;
  }
}
