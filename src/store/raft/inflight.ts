// A growable ring of a follower's in-flight appends, with their last indexes and sizes.

export class Inflight {
  readonly #maxCount: number;
  readonly #maxBytes: number;
  #indexes: Float64Array;
  #sizes: Float64Array;
  #start = 0;
  #count = 0;
  #bytes = 0;

  constructor(maxCount: number, maxBytes: number) {
    this.#maxCount = maxCount;
    this.#maxBytes = maxBytes;
    const capacity = Math.min(maxCount, 8);
    this.#indexes = new Float64Array(capacity);
    this.#sizes = new Float64Array(capacity);
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get full(): boolean {
    return this.#count >= this.#maxCount || this.#bytes >= this.#maxBytes;
  }

  add(lastIndex: number, bytes: number): void {
    if (this.#count === this.#indexes.length) this.#grow();
    const at = (this.#start + this.#count++) % this.#indexes.length;
    this.#indexes[at] = lastIndex;
    this.#sizes[at] = bytes;
    this.#bytes += bytes;
  }

  /** Frees the appends that end at or before this index. */
  freeTo(index: number): void {
    while (this.#count > 0 && this.#indexes[this.#start]! <= index) {
      this.#bytes -= this.#sizes[this.#start]!;
      this.#start = (this.#start + 1) % this.#indexes.length;
      this.#count--;
    }
  }

  clear(): void {
    this.#start = this.#count = this.#bytes = 0;
  }

  #grow(): void {
    const grown = (ring: Float64Array) => {
      const next = new Float64Array(Math.max(1, ring.length * 2));
      for (let i = 0; i < this.#count; i++) next[i] = ring[(this.#start + i) % ring.length]!;
      return next;
    };
    this.#indexes = grown(this.#indexes);
    this.#sizes = grown(this.#sizes);
    this.#start = 0;
  }
}
