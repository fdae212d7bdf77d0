// A bit set of changed prefix IDs. Its size is bounded, however slow the consumer is.

export class DirtySet {
  #bits = new Uint32Array(32);
  /** All set bits are in this range of words. */
  #from = 0;
  #to = 0;

  get isEmpty(): boolean {
    return this.#from >= this.#to;
  }

  add(id: number): void {
    const word = id >>> 5;
    if (word >= this.#bits.length) {
      const grown = new Uint32Array(Math.max(word + 1, this.#bits.length * 2));
      grown.set(this.#bits);
      this.#bits = grown;
    }
    if (this.isEmpty) [this.#from, this.#to] = [word, word + 1];
    else if (word < this.#from) this.#from = word;
    else if (word >= this.#to) this.#to = word + 1;
    this.#bits[word]! |= 1 << (id & 31);
  }

  /** Removes and visits IDs in ascending order until `visit` returns false. `visit` may add IDs. */
  drain(visit: (id: number) => boolean): void {
    while (this.#from < this.#to) {
      const bits = this.#bits[this.#from]!;
      if (bits === 0) {
        this.#from++;
        continue;
      }
      const lowest = 31 - Math.clz32(bits & -bits);
      const word = this.#from;
      this.#bits[word] = bits & (bits - 1);
      if (!visit(word * 32 + lowest)) return;
    }
  }

  clear(): void {
    this.#bits.fill(0, this.#from, this.#to);
    this.#from = this.#to = 0;
  }
}
