// The received (Adj-RIB-In) and local paths of one family, stored in columns instead of objects.
// The paths of a prefix form a linked list.
import { growArray } from "./prefixes.ts";

const INITIAL_CAPACITY = 1024;

export class Paths {
  #capacity = INITIAL_CAPACITY;
  /** Path IDs start at 1, and 0 ends a list. */
  prefix = new Uint32Array(INITIAL_CAPACITY);
  next = new Uint32Array(INITIAL_CAPACITY);
  source = new Uint32Array(INITIAL_CAPACITY);
  /** The peer's ADD-PATH identifier. */
  pathId = new Uint32Array(INITIAL_CAPACITY);
  /**
   * The attribute IDs before and after the import policy. `acceptedAttributes` is 0 for a rejected
   * route.
   */
  receivedAttributes = new Uint32Array(INITIAL_CAPACITY);
  acceptedAttributes = new Uint32Array(INITIAL_CAPACITY);
  /** When the path was added or last replaced, in seconds on the speaker's clock. */
  updatedAt = new Uint32Array(INITIAL_CAPACITY);
  /** Set for routes that are retained during a graceful restart (RFC 4724). */
  stale = new Uint8Array(INITIAL_CAPACITY);
  #free = 0;
  #used = 0;

  /** An upper bound of all IDs. A free ID has the source 0. */
  get idLimit(): number {
    return this.#used + 1;
  }

  add(): number {
    const id = this.#free;
    if (id !== 0) {
      this.#free = this.next[id]!;
      return id;
    }
    if (++this.#used === this.#capacity) this.#grow();
    return this.#used;
  }

  remove(id: number): void {
    this.source[id] = 0;
    this.next[id] = this.#free;
    this.#free = id;
  }

  #grow(): void {
    this.#capacity *= 2;
    const resize = <C extends Uint8Array | Uint32Array>(column: C): C =>
      growArray(column, this.#capacity);
    this.prefix = resize(this.prefix);
    this.next = resize(this.next);
    this.source = resize(this.source);
    this.pathId = resize(this.pathId);
    this.receivedAttributes = resize(this.receivedAttributes);
    this.acceptedAttributes = resize(this.acceptedAttributes);
    this.updatedAt = resize(this.updatedAt);
    this.stale = resize(this.stale);
  }
}
