// The Warning headers of a response, within upstream's limits
// (k8s.io/apiserver/pkg/endpoints/filters).

/**
 * The limit on the total length of warnings. Beyond it, each is truncated and no more are added.
 */
const MAX_TOTAL = 4096;
const MAX_TRUNCATED = 256;

export class Warnings {
  readonly #texts = new Set<string>();
  /** The total length of the warnings in characters, before and after truncation. */
  #length = 0;
  #truncatedLength = 0;

  add(text: string): void {
    if (
      !text ||
      this.#texts.has(text) ||
      (this.#length > MAX_TOTAL && this.#truncatedLength >= MAX_TOTAL)
    )
      return;
    this.#texts.add(text);
    this.#length += text.length;
    this.#truncatedLength += Math.min(text.length, MAX_TRUNCATED);
  }

  /** The Warning headers, or undefined if there are none. */
  get headerFields(): { warning: string[] } | undefined {
    if (this.#texts.size === 0) return undefined;
    const limit = this.#length > MAX_TOTAL ? MAX_TRUNCATED : MAX_TOTAL;
    return {
      warning: [...this.#texts].map((text) => `299 - ${JSON.stringify(text.slice(0, limit))}`),
    };
  }
}
