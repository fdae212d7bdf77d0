// The cache behind an informer: objects by key, and keys by index.
import type { KubeObject } from "../api/object.ts";
import { ShardedMap, shardByNamespace } from "../platform/sharded-map.ts";
import { keyOf } from "./resources.ts";

/** Returns the values under which an object is indexed. */
export type IndexFunction<T> = (object: T) => readonly string[];

/** Reads an informer's cache. Objects are frozen and shared, so copy one before changing it. */
export interface Lister<T> {
  get(key: string): T | undefined;
  /** All objects, or those of one namespace, in no particular order. */
  list(namespace?: string): T[];
  /** Objects that the index has under this value. Throws a RangeError on an unknown index. */
  byIndex(index: string, value: string): T[];
  readonly size: number;
}

export class Store<T extends KubeObject> implements Lister<T> {
  readonly #objects = new ShardedMap<T>(shardByNamespace);
  readonly #indexers = new Map<string, IndexFunction<T>>();
  readonly #indexes = new Map<string, Map<string, Map<string, T>>>();

  /** Adds an index, which also covers existing objects. Does nothing if the name is taken. */
  addIndex(name: string, values: IndexFunction<T>): void {
    if (this.#indexers.has(name)) return;
    this.#indexers.set(name, values);
    const index = new Map<string, Map<string, T>>();
    this.#indexes.set(name, index);
    for (const key of this.#objects.keys()) {
      const object = this.#objects.get(key)!;
      for (const value of values(object)) insert(index, value, key, object);
    }
  }

  get size(): number {
    return this.#objects.size;
  }

  get(key: string): T | undefined {
    return this.#objects.get(key);
  }

  keys(): Iterable<string> {
    return this.#objects.keys();
  }

  values(): Iterable<T> {
    return this.#objects.values();
  }

  list(namespace?: string): T[] {
    if (namespace === undefined) return this.#objects.toArray();
    return namespace ? this.#objects.inShard(namespace) : [];
  }

  byIndex(index: string, value: string): T[] {
    const found = this.#indexes.get(index);
    if (!found) throw new RangeError(`no index ${JSON.stringify(index)}`);
    const entries = found.get(value);
    return entries ? [...entries.values()] : [];
  }

  indexValues(index: string): Iterable<string> {
    return this.#indexes.get(index)?.keys() ?? [];
  }

  countByIndex(index: string, value: string): number {
    return this.#indexes.get(index)?.get(value)?.size ?? 0;
  }

  /** Stores an object, and returns its previous version. */
  set(object: T): T | undefined {
    const key = keyOf(object);
    const before = this.#objects.get(key);
    this.#objects.set(key, object);
    for (const [name, values] of this.#indexers) {
      const index = this.#indexes.get(name)!;
      const next = values(object);
      if (before)
        for (const value of values(before)) if (!next.includes(value)) remove(index, value, key);
      for (const value of next) insert(index, value, key, object);
    }
    return before;
  }

  delete(key: string): T | undefined {
    const before = this.#objects.get(key);
    if (!before) return undefined;
    this.#objects.delete(key);
    for (const [name, values] of this.#indexers)
      for (const value of values(before)) remove(this.#indexes.get(name)!, value, key);
    return before;
  }
}

function insert<T>(
  index: Map<string, Map<string, T>>,
  value: string,
  key: string,
  object: T,
): void {
  const entries = index.get(value);
  if (entries) entries.set(key, object);
  else index.set(value, new Map([[key, object]]));
}

function remove<T>(index: Map<string, Map<string, T>>, value: string, key: string): void {
  const entries = index.get(value);
  entries?.delete(key);
  if (entries?.size === 0) index.delete(value);
}
