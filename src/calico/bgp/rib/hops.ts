// Interns BGP next hops, together with the gateways that they resolve to.

/** A directly connected router. */
export interface Gateway {
  gateway: Uint8Array;
  /** The link's index, and its name. */
  link: number;
  name: string;
}

export interface NextHop {
  /** An address of 4 or 16 bytes. It is empty for a locally originated route. */
  readonly address: Uint8Array;
  /** Undefined if it is unresolved or unreachable. */
  gateways: readonly Gateway[] | undefined;
  /** The IGP cost (RFC 4271 section 9.1.2.2 e). */
  cost: number;
  refCount: number;
}

const keyOf = (address: Uint8Array) => Buffer.from(address).toString("latin1");

export class NextHops {
  readonly #hops = new Map<string, NextHop>();
  /** New next hops that are not resolved yet. */
  #unresolved: NextHop[] = [];

  /**
   * @param nextHop the attribute's value. If it holds both a global and a link-local IPv6 address,
   *   the global address is used.
   */
  retain(nextHop: Uint8Array): NextHop {
    const address = nextHop.length === 32 ? nextHop.subarray(0, 16) : nextHop;
    const key = keyOf(address);
    let hop = this.#hops.get(key);
    if (!hop) {
      hop = { address, gateways: address.length === 0 ? [] : undefined, cost: 0, refCount: 0 };
      this.#hops.set(key, hop);
      if (address.length > 0) this.#unresolved.push(hop);
    }
    hop.refCount++;
    return hop;
  }

  release(hop: NextHop): void {
    if (--hop.refCount === 0) this.#hops.delete(keyOf(hop.address));
  }

  /** Returns the next hops that are new since the last call. */
  takeUnresolved(): NextHop[] {
    const taken = this.#unresolved.filter((hop) => hop.refCount > 0);
    this.#unresolved = [];
    return taken;
  }

  /** All next hops except the local one. */
  all(): NextHop[] {
    return [...this.#hops.values()].filter((hop) => hop.address.length > 0);
  }
}
