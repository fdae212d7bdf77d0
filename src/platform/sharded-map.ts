// A map for collections that grow with the cluster. After any write to a Map, the garbage collector
// scans all of it again, also in a collection of new objects, and partly while it stops the thread.
// That takes about 10 ms for 150,000 entries. Of this map, it scans only the shards that changed.

/** Names a key's shard. Keys that change together should have the same one. */
export type ShardFunction = (key: string) => string;

/** For keys of the form "namespace/name". Those without a namespace share a shard. */
export const shardByNamespace: ShardFunction = (key) => key.substring(0, key.indexOf("/"));

/**
 * The order of iteration is that of the shards, and within each, that of insertion. An iteration
 * visits each entry that exists from its start to its end once, and may miss those added meanwhile.
 */
export class ShardedMap<V extends object> {
  readonly #shardOf: ShardFunction;
  readonly #shards = new Map<string, Map<string, V>>();
  #size = 0;

  constructor(shardOf: ShardFunction) {
    this.#shardOf = shardOf;
  }

  get size(): number {
    return this.#size;
  }

  get(key: string): V | undefined {
    return this.#shards.get(this.#shardOf(key))?.get(key);
  }

  set(key: string, value: V): void {
    const name = this.#shardOf(key);
    let shard = this.#shards.get(name);
    if (!shard) {
      shard = new Map();
      this.#shards.set(name, shard);
    }
    this.#size -= shard.size;
    shard.set(key, value);
    this.#size += shard.size;
  }

  delete(key: string): void {
    const name = this.#shardOf(key);
    const shard = this.#shards.get(name);
    if (!shard?.delete(key)) return;
    this.#size--;
    if (shard.size === 0) this.#shards.delete(name);
  }

  *keys(): Generator<string, void> {
    for (const shard of this.#shards.values()) yield* shard.keys();
  }

  *values(): Generator<V, void> {
    for (const shard of this.#shards.values()) yield* shard.values();
  }

  inShard(name: string): V[] {
    return [...(this.#shards.get(name)?.values() ?? [])];
  }

  /** All values, without the cost of a generator. */
  toArray(): V[] {
    const all: V[] = [];
    for (const shard of this.#shards.values()) for (const value of shard.values()) all.push(value);
    return all;
  }
}
