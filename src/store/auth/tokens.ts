// etcd's simple tokens. Every member learns them from the log, and expires them by its own clock.

interface TokenEntry {
  user: string;
  /** Milliseconds. */
  expiry: number;
}

export class SimpleTokens {
  /** Milliseconds that an unused token lasts; etcd's --auth-token-ttl. */
  ttl = 300_000;
  /** Ordered by expiry, because all tokens have the same TTL. */
  readonly #tokens = new Map<string, TokenEntry>();

  get size(): number {
    return this.#tokens.size;
  }

  /** @param now milliseconds */
  assign(token: string, user: string, now: number): void {
    this.#sweep(now);
    this.#tokens.set(token, { user, expiry: now + this.ttl });
  }

  /** Returns the token's user and resets its TTL, or undefined if it is unknown or expired. */
  lookUpAndRenew(token: string, now: number): string | undefined {
    const entry = this.#tokens.get(token);
    if (!entry) return undefined;
    this.#tokens.delete(token);
    if (entry.expiry <= now) return undefined;
    entry.expiry = now + this.ttl;
    this.#tokens.set(token, entry);
    return entry.user;
  }

  revoke(user: string): void {
    for (const [token, entry] of this.#tokens) if (entry.user === user) this.#tokens.delete(token);
  }

  clear(): void {
    this.#tokens.clear();
  }

  #sweep(now: number): void {
    for (const [token, entry] of this.#tokens) {
      if (entry.expiry > now) return;
      this.#tokens.delete(token);
    }
  }
}
