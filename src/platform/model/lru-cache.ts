interface Entry<V> {
  readonly key: string;
  readonly value: V;
  readonly expires: number;
  older: Entry<V> | undefined;
  newer: Entry<V> | undefined;
}

/**
 * A bounded map that evicts the least recently used entry. Entries can also expire, as in
 * upstream's LRUExpireCache.
 */
export class LruCache<V> {
  readonly #capacity: number;
  readonly #now: () => number;
  readonly #entries = new Map<string, Entry<V>>();
  // The order is a list of its own: to find its first entry, a Map passes all deleted ones.
  #oldest: Entry<V> | undefined;
  #newest: Entry<V> | undefined;

  /** @param now the time in milliseconds */
  constructor(capacity: number, now: () => number = () => performance.now()) {
    this.#capacity = capacity;
    this.#now = now;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: string): V | undefined {
    const entry = this.#entries.get(key);
    if (!entry || entry.expires <= this.#now()) return undefined;
    this.#unlink(entry);
    this.#append(entry);
    return entry.value;
  }

  /** Stores a value for `ttl` milliseconds, and returns it. */
  set(key: string, value: V, ttl: number = Number.POSITIVE_INFINITY): V {
    const now = this.#now();
    this.delete(key);
    const entry: Entry<V> = { key, value, expires: now + ttl, older: undefined, newer: undefined };
    this.#entries.set(key, entry);
    this.#append(entry);
    while (this.#oldest && (this.#entries.size > this.#capacity || this.#oldest.expires <= now))
      this.delete(this.#oldest.key);
    return value;
  }

  delete(key: string): void {
    const entry = this.#entries.get(key);
    if (!entry) return;
    this.#entries.delete(key);
    this.#unlink(entry);
  }

  /** A copy of the entries, oldest first, including expired ones that are not evicted yet. */
  entries(): [key: string, value: V][] {
    const entries: [string, V][] = [];
    for (let entry = this.#oldest; entry; entry = entry.newer)
      entries.push([entry.key, entry.value]);
    return entries;
  }

  #append(entry: Entry<V>): void {
    entry.older = this.#newest;
    entry.newer = undefined;
    if (this.#newest) this.#newest.newer = entry;
    else this.#oldest = entry;
    this.#newest = entry;
  }

  #unlink({ older, newer }: Entry<V>): void {
    if (older) older.newer = newer;
    else this.#oldest = newer;
    if (newer) newer.older = older;
    else this.#newest = older;
  }
}
