// Limits concurrent requests (upstream's max-in-flight filter).
import { tooManyRequests } from "../../api/status.ts";

export class InFlight {
  readOnly = 0;
  mutating = 0;
  readonly #maxReadOnly: number;
  readonly #maxMutating: number;

  /** A limit of 0 means none. */
  constructor(maxReadOnly = 400, maxMutating = 200) {
    this.#maxReadOnly = maxReadOnly;
    this.#maxMutating = maxMutating;
  }

  isFull(isMutating: boolean): boolean {
    const limit = isMutating ? this.#maxMutating : this.#maxReadOnly;
    const used = isMutating ? this.mutating : this.readOnly;
    return limit > 0 && used >= limit;
  }

  /** Acquires a slot or throws 429. Returns a function that releases it. */
  acquire(isMutating: boolean): () => void {
    if (this.isFull(isMutating))
      throw tooManyRequests("Too many requests, please try again later.", 1);
    const kind = isMutating ? "mutating" : "readOnly";
    this[kind]++;
    return () => {
      this[kind]--;
    };
  }
}
