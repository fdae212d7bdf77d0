// Interns small messages that repeat across objects, such as probes and tolerations. Equal bytes
// give the same value, before and after decodeJson.
import { deepFreeze } from "../equal.ts";

/** The size limit for interning. Longer messages rarely repeat. */
export const MAX_INTERNED_MESSAGE_BYTES = 400;
/** The cache size for each field. */
const MAX_ENTRIES = 500;

/** The result of decodeJson for each shared message. */
const canonical = new WeakMap<object, object>();

export class MessageInterner {
  #values = new Map<string, object>();

  get(text: string): object | undefined {
    return this.#values.get(text);
  }

  intern(text: string, value: object): object {
    if (this.#values.size >= MAX_ENTRIES) this.#values.clear();
    this.#values.set(text, value);
    canonical.set(value, value);
    return value;
  }
}

/** The canonical form of a message. For a shared message, it is computed once and frozen. */
export function cachedCanonicalForm(value: unknown, make: () => object): object {
  const known = typeof value === "object" && value !== null ? canonical.get(value) : undefined;
  if (known === undefined) return make();
  if (known !== value) return known;
  const frozen = deepFreeze(make());
  canonical.set(value as object, frozen);
  return frozen;
}
