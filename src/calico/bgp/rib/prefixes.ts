// Interns prefixes as reference-counted IDs from 1 on. It is a hash table in typed arrays, so a
// million IPv4 prefixes take 20 MB.
import { formatAddress, type Network } from "../../../api/rules/ip.ts";
import { type Family, familyAddressBits, familyNames, IPV4 } from "../model/family.ts";

const INITIAL_CAPACITY = 1024;

/** Returns a longer copy of a column. */
export function growArray<C extends Uint8Array | Uint32Array>(column: C, length: number): C {
  const next = new (column.constructor as new (length: number) => C)(length);
  next.set(column);
  return next;
}

export class Prefixes {
  readonly family: Family;
  /** The address length in 32-bit words. */
  readonly #words: number;
  /** Prevents hash flooding. */
  readonly #seed: number;
  #capacity = INITIAL_CAPACITY;
  #addresses: Uint32Array;
  #lengths = new Uint8Array(INITIAL_CAPACITY);
  /** The next prefix in the same bucket, or the next free ID. */
  #next = new Uint32Array(INITIAL_CAPACITY);
  #buckets = new Uint32Array(INITIAL_CAPACITY);
  #refCounts = new Uint32Array(INITIAL_CAPACITY);
  #free = 0;
  #used = 0;
  #count = 0;
  readonly #key = new Uint32Array(4);

  /** @param seed any 32 bits */
  constructor(family: Family, seed: number) {
    this.family = family;
    this.#words = familyAddressBits[family] / 32;
    this.#seed = seed;
    this.#addresses = new Uint32Array(INITIAL_CAPACITY * this.#words);
  }

  get count(): number {
    return this.#count;
  }

  /** An upper bound of all IDs. */
  get idLimit(): number {
    return this.#used + 1;
  }

  /**
   * Returns a prefix's ID, which is allocated if needed. Bits beyond the length are ignored. The
   * caller must retain() it.
   */
  add(bytes: Uint8Array, at: number, length: number): number {
    const bucket = this.#read(bytes, at, length);
    const found = this.#find(bucket, length);
    if (found !== 0) return found;
    let id = this.#free;
    if (id !== 0) this.#free = this.#next[id]!;
    else {
      id = ++this.#used;
      if (id >= this.#capacity) {
        this.#grow();
        return this.#insert(id, this.#bucketOf(this.#key, length), length);
      }
    }
    return this.#insert(id, bucket, length);
  }

  /** Returns a prefix's ID, or 0. */
  find(bytes: Uint8Array, at: number, length: number): number {
    return this.#find(this.#read(bytes, at, length), length);
  }

  /** Increments the reference count. */
  retain(id: number): void {
    this.#refCounts[id]!++;
  }

  /**
   * Decrements the reference count, and frees the ID at zero. A freed prefix stays readable until
   * the next add().
   */
  release(id: number): void {
    if (--this.#refCounts[id]! === 0) this.#remove(id);
  }

  #remove(id: number): void {
    const words = this.#addresses.subarray(id * this.#words, (id + 1) * this.#words);
    const bucket = this.#bucketOf(words, this.#lengths[id]!);
    let before = 0;
    for (let at = this.#buckets[bucket]!; at !== id; at = this.#next[at]!) before = at;
    if (before === 0) this.#buckets[bucket] = this.#next[id]!;
    else this.#next[before] = this.#next[id]!;
    this.#next[id] = this.#free;
    this.#free = id;
    this.#count--;
  }

  /** Writes the prefix in NLRI encoding, and returns the end offset. */
  write(id: number, into: Uint8Array, at: number): number {
    const length = this.#lengths[id]!;
    into[at++] = length;
    const first = id * this.#words;
    for (let bit = 0; bit < length; bit += 8)
      into[at++] = (this.#addresses[first + (bit >> 5)]! >>> (24 - (bit & 31))) & 0xff;
    return at;
  }

  lengthOf(id: number): number {
    return this.#lengths[id]!;
  }

  /** Returns the prefix's network address as bytes. */
  bytesOf(id: number): Uint8Array {
    const bytes = new Uint8Array(familyAddressBits[this.family] / 8);
    const first = id * this.#words;
    for (let i = 0; i < bytes.length; i++)
      bytes[i] = (this.#addresses[first + (i >> 2)]! >>> (24 - 8 * (i & 3))) & 0xff;
    return bytes;
  }

  networkOf(id: number): Network {
    return this.#network(this.#addresses.subarray(id * this.#words), this.#lengths[id]!);
  }

  #network(words: Uint32Array, prefix: number): Network {
    let base = 0n;
    for (let i = 0; i < this.#words; i++) base = (base << 32n) | BigInt(words[i]!);
    return { family: familyNames[this.family]!, base, prefix };
  }

  /** Decodes a prefix without interning it. */
  read(bytes: Uint8Array, at: number, length: number): Network {
    this.#read(bytes, at, length);
    return this.#network(this.#key, length);
  }

  /** Formats a prefix as a CIDR, such as "10.1.0.0/16". */
  textOf(id: number): string {
    if (this.family === IPV4) {
      const a = this.#addresses[id]!;
      return `${a >>> 24}.${(a >>> 16) & 0xff}.${(a >>> 8) & 0xff}.${a & 0xff}/${this.#lengths[id]}`;
    }
    const { family, base, prefix } = this.networkOf(id);
    return `${formatAddress({ family, value: base })}/${prefix}`;
  }

  /** Decodes the address into the scratch buffer `#key`, and returns its hash bucket. */
  #read(bytes: Uint8Array, at: number, length: number): number {
    const key = this.#key;
    for (let word = 0, bit = 0; word < this.#words; word++) {
      let value = 0;
      for (let shift = 24; shift >= 0; shift -= 8, bit += 8)
        if (bit < length) value |= bytes[at + (bit >> 3)]! << shift;
      const excessBits = bit - length;
      if (excessBits > 0 && excessBits < 32) value &= -1 << excessBits;
      key[word] = value;
    }
    return this.#bucketOf(key, length);
  }

  #bucketOf(words: Uint32Array, length: number): number {
    let hash = this.#seed ^ length;
    for (let i = 0; i < this.#words; i++) {
      hash = Math.imul(hash ^ words[i]!, 0x85ebca6b);
      hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
      hash ^= hash >>> 16;
    }
    return hash & (this.#capacity - 1);
  }

  #find(bucket: number, length: number): number {
    const [words, key] = [this.#words, this.#key];
    for (let id = this.#buckets[bucket]!; id !== 0; id = this.#next[id]!) {
      if (this.#lengths[id] !== length) continue;
      let i = 0;
      while (i < words && this.#addresses[id * words + i] === key[i]) i++;
      if (i === words) return id;
    }
    return 0;
  }

  #insert(id: number, bucket: number, length: number): number {
    for (let i = 0; i < this.#words; i++) this.#addresses[id * this.#words + i] = this.#key[i]!;
    this.#lengths[id] = length;
    this.#next[id] = this.#buckets[bucket]!;
    this.#buckets[bucket] = id;
    this.#count++;
    return id;
  }

  /** Only called when no ID is free, so all lower IDs are in use. */
  #grow(): void {
    this.#capacity *= 2;
    this.#addresses = growArray(this.#addresses, this.#capacity * this.#words);
    this.#lengths = growArray(this.#lengths, this.#capacity);
    this.#next = growArray(this.#next, this.#capacity);
    this.#refCounts = growArray(this.#refCounts, this.#capacity);
    this.#buckets = new Uint32Array(this.#capacity);
    for (let id = 1; id < this.#used; id++) {
      const bucket = this.#bucketOf(
        this.#addresses.subarray(id * this.#words, (id + 1) * this.#words),
        this.#lengths[id]!,
      );
      this.#next[id] = this.#buckets[bucket]!;
      this.#buckets[bucket] = id;
    }
  }
}
