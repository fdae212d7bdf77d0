import { responseJson } from "../../api/codec/key-order.ts";
import type { KubeObject } from "../../api/object.ts";
import type { MessageSchema } from "../../api/schema.ts";
import { Buffer } from "../../platform/buffer.ts";
import type { Encoded, EncodingPool } from "./encoding-budget.ts";

/** A smaller object is encoded again in less time than a weak reference costs. */
const MIN_SHARED_RESPONSE_BYTES = 16 * 1024;

/**
 * One revision of an object: parsed once, frozen and shared by all readers. It caches an encoding
 * per media type.
 */
export class Entry<T extends KubeObject = KubeObject> implements Encoded {
  /** "ns/name", or "name" where the resource is cluster-scoped. */
  readonly key: string;
  readonly revision: number;
  readonly object: T;
  /** The stored entry, if this one is a conversion of it. */
  readonly storedEntry: Entry | undefined;
  #json: Uint8Array | undefined;
  #encoded: Map<string, Uint8Array> | undefined;
  #converted: { by: object; entry: Entry } | undefined;
  /** Undefined outside a watch cache, where the encodings end with the request. */
  #pool: EncodingPool | undefined;
  /** The entry of `forResponse`. Watchers usually ask for the same encoding a moment later. */
  #response: WeakRef<Entry<T>> | undefined;
  wasRead = false;
  /** The size of its value in etcd, if a watch cache holds it. */
  storedBytes = 0;

  constructor(key: string, revision: number, object: T, stored?: Entry) {
    this.key = key;
    this.revision = revision;
    this.object = object;
    this.storedEntry = stored;
  }

  /** The object as compact JSON in UTF-8, resourceVersion included. */
  json(schema: MessageSchema): Uint8Array {
    if (this.#json) {
      this.wasRead = true;
      return this.#json;
    }
    const bytes =
      this.#response?.deref()?.json(schema) ?? Buffer.from(responseJson(schema, this.object));
    this.#json = bytes;
    this.#pool?.add(this, bytes.length);
    return bytes;
  }

  /**
   * Returns the object encoded in `format`. `encode` is called on first use, and its result is
   * cached.
   */
  encoded(format: string, encode: (object: T) => Uint8Array): Uint8Array {
    const cached = this.#encoded?.get(format);
    if (cached) {
      this.wasRead = true;
      return cached;
    }
    const bytes = this.#response?.deref()?.encoded(format, encode) ?? encode(this.object);
    this.#encoded ??= new Map();
    this.#encoded.set(format, bytes);
    this.#pool?.add(this, bytes.length);
    return bytes;
  }

  /**
   * An entry for a write's response, which avoids caching an encoding that only the writer reads.
   */
  get forResponse(): Entry<T> {
    if (this.#json || this.#encoded) return this;
    const entry = new Entry(this.key, this.revision, this.object, this.storedEntry);
    if (this.storedBytes >= MIN_SHARED_RESPONSE_BYTES) this.#response = new WeakRef(entry);
    return entry;
  }

  /**
   * Returns this entry converted from the storage version to a served version. The result is
   * cached.
   */
  converted(by: { fromStored(object: T): object }): Entry {
    if (this.#converted?.by !== by) {
      const object = Object.freeze(by.fromStored(this.object)) as KubeObject;
      const entry = new Entry(this.key, this.revision, object, this);
      entry.#pool = this.#pool;
      this.#converted?.entry.dropEncodings();
      this.#converted = { by, entry };
    }
    return this.#converted.entry;
  }

  /** Makes the encodings count against a pool's limit from now on. */
  cacheIn(pool: EncodingPool): void {
    const bytes = this.#json || this.#encoded ? this.#pool?.remove(this) : undefined;
    this.#pool = pool;
    this.wasRead = false;
    if (bytes) pool.add(this, bytes);
    this.#converted?.entry.cacheIn(pool);
  }

  dropEncodings(): void {
    if (!this.#json && !this.#encoded) return;
    this.#json = undefined;
    this.#encoded = undefined;
    this.#pool?.remove(this);
  }

  /** Drops the cached encodings and conversion. */
  dropCaches(): void {
    this.dropEncodings();
    this.#converted?.entry.dropEncodings();
    this.#converted = undefined;
  }
}

/** A change of one object, as every watcher of its collection sees it. */
export interface WatchCacheEvent {
  readonly revision: number;
  readonly type: "ADDED" | "MODIFIED" | "DELETED";
  /**
   * The object after the change. For DELETED, this is its last state, with the revision of the
   * deletion.
   */
  readonly entry: Entry;
  readonly before?: Entry;
  /** Milliseconds on a monotonic clock. */
  readonly recordTime: number;
  /** The stored size of the larger of the two versions. */
  readonly bytes: number;
}
