// Limits concurrent requests (upstream's max-in-flight filter).
import { tooManyRequests } from "../../api/status.ts";

export class InFlight {
  readOnly = 0;
  mutating = 0;
  readonly #maxReadOnly: number;
  readonly #maxMutating: number;

  constructor(maxReadOnly = 400, maxMutating = 200) {
    this.#maxReadOnly = maxReadOnly;
    this.#maxMutating = maxMutating;
  }

  /** Acquires a slot or throws 429. Returns a function that releases it. */
  acquire(isMutating: boolean): () => void {
    const kind = isMutating ? "mutating" : "readOnly";
    if (this[kind] >= (isMutating ? this.#maxMutating : this.#maxReadOnly))
      throw tooManyRequests("Too many requests, please try again later.", 1);
    this[kind]++;
    return () => {
      this[kind]--;
    };
  }
}
