// Keeps the protobuf bytes of large immutable parts. Stored objects share such parts with their
// earlier versions and their siblings, so each is encoded once for all of them.

interface Part {
  /** The same value has other bytes in another field. */
  readonly field: object;
  readonly bytes: Uint8Array;
}

/**
 * Has two generations, and drops the older when the younger is full. A part that is found moves to
 * the younger. The keys are weak, so that the cache keeps no deleted object alive.
 */
export class EncodedParts {
  readonly #generationBytes: number;
  #young = new WeakMap<object, Part>();
  #old = new WeakMap<object, Part>();
  #youngBytes = 0;

  /** @param maxBytes the limit for the bytes of all parts */
  constructor(maxBytes: number) {
    this.#generationBytes = maxBytes / 2;
  }

  find(value: object, field: object): Uint8Array | undefined {
    const young = this.#young.get(value);
    const part = young ?? this.#old.get(value);
    if (part?.field !== field) return undefined;
    if (!young) this.keep(value, field, part.bytes);
    return part.bytes;
  }

  /** @param value must never change, at any depth */
  keep(value: object, field: object, bytes: Uint8Array): void {
    if (bytes.length > this.#generationBytes) return;
    if (this.#youngBytes + bytes.length > this.#generationBytes) {
      this.#old = this.#young;
      this.#young = new WeakMap();
      this.#youngBytes = 0;
    }
    this.#young.set(value, { field, bytes });
    this.#youngBytes += bytes.length;
  }
}
