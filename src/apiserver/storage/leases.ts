// Manages etcd leases for objects with a TTL. As upstream, objects that expire at about the same
// time share a lease.

/** Seconds for which a lease is reused, up to 5% of the TTL. */
const DEFAULT_REUSE = 60;
/** The maximum number of objects per lease (upstream's --lease-max-object-count). */
const MAX_OBJECTS = 1000;

interface Lease {
  id: Promise<bigint>;
  /** Until when the lease is reused, in milliseconds on the monotonic clock. */
  reusableUntil: number;
  objectCount: number;
}

export class LeaseManager {
  readonly #grant: (ttl: number) => Promise<{ id: bigint }>;
  readonly #reuse: number;
  /** The lease that is currently being reused, keyed by the objects' TTL in seconds. */
  readonly #leases = new Map<number, Lease>();

  /**
   * @param grant grants a lease with a TTL in seconds
   * @param reuse seconds for which a lease is reused for more objects
   */
  constructor(grant: (ttl: number) => Promise<{ id: bigint }>, reuse = DEFAULT_REUSE) {
    this.#grant = grant;
    this.#reuse = reuse;
  }

  /** A lease for an object with this TTL in seconds. Rejects if the grant fails. */
  getLease(ttl: number): Promise<bigint> {
    const now = performance.now();
    let lease = this.#leases.get(ttl);
    if (!lease || lease.reusableUntil < now || lease.objectCount >= MAX_OBJECTS) {
      const reuse = Math.min(this.#reuse, Math.floor(ttl / 20));
      const granted: Lease = {
        id: this.#grant(ttl + reuse).then((l) => l.id),
        reusableUntil: now + reuse * 1000,
        objectCount: 0,
      };
      lease = granted;
      this.#leases.set(ttl, granted);
      granted.id.catch(() => {
        if (this.#leases.get(ttl) === granted) this.#leases.delete(ttl);
      });
    }
    lease.objectCount++;
    return lease.id;
  }

  /** Drops the cached leases after etcd has lost them. */
  clear(): void {
    this.#leases.clear();
  }
}
