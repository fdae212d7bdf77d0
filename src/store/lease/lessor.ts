// Holds the leases. Grants and revocations come from the log, and are the same on every member.
// Only the leader tracks expiry, and proposes a revocation for each expired lease. Callers supply
// the time.

import { Heap } from "../../platform/heap.ts";
import { Refused } from "../mvcc/errors.ts";

/**
 * The shortest TTL that is granted, in seconds: one and a half of etcd's default election timeouts,
 * rounded up.
 */
export const MIN_TTL = 2;
export const MAX_TTL = 9_000_000_000;

export interface Lease {
  readonly id: bigint;
  /** Seconds. */
  readonly ttl: number;
  /** When the lease expires, in milliseconds on the same clock as the `now` arguments. */
  expiry: number;
  readonly keys: Set<string>;
}

interface Deadline {
  readonly at: number;
  readonly lease: Lease;
}

export class Lessor {
  #leases = new Map<bigint, Lease>();
  /**
   * Ordered by the expiry at insertion. A renewed lease is pushed again when its stale entry
   * reaches the top of the heap.
   */
  #heap = new Heap<Deadline>((a, b) => a.at < b.at);
  /** Each lease's entry in the heap. A follower pops none, so a removal must delete it. */
  #deadlines = new Map<Lease, Deadline>();

  /** Counters for metrics. */
  granted = 0;
  revoked = 0;
  renewed = 0;

  get size(): number {
    return this.#leases.size;
  }

  get(id: bigint): Lease | undefined {
    return this.#leases.get(id);
  }

  has(id: bigint): boolean {
    return this.#leases.has(id);
  }

  all(): Iterable<Lease> {
    return this.#leases.values();
  }

  /**
   * Adds a lease. `ttl` in seconds is raised to MIN_TTL.
   *
   * @param now milliseconds
   * @throws Refused "lease-exists" or "lease-ttl-too-large"
   */
  grant(id: bigint, ttl: number, now: number): Lease {
    if (ttl > MAX_TTL) throw new Refused("lease-ttl-too-large");
    if (this.#leases.has(id)) throw new Refused("lease-exists");
    const granted = Math.max(ttl, MIN_TTL);
    const lease: Lease = { id, ttl: granted, expiry: now + granted * 1000, keys: new Set() };
    this.#leases.set(id, lease);
    this.granted++;
    this.requeue(lease, lease.expiry);
    return lease;
  }

  /** Resets the TTL. Returns undefined if the lease does not exist or has expired. */
  renew(id: bigint, now: number): Lease | undefined {
    const lease = this.#leases.get(id);
    if (!lease || lease.expiry <= now) return undefined;
    lease.expiry = now + lease.ttl * 1000;
    this.renewed++;
    return lease;
  }

  /**
   * Resets every lease to its full TTL, because a new leader does not know when each lease was last
   * renewed.
   */
  renewAll(now: number): void {
    for (const lease of this.#leases.values()) lease.expiry = now + lease.ttl * 1000;
  }

  /** Replaces this state with that of `other`, which must not be used afterwards. */
  replaceWith(other: Lessor): void {
    this.#leases = other.#leases;
    this.#heap = other.#heap;
    this.#deadlines = other.#deadlines;
  }

  /** The caller must delete the lease's keys. */
  remove(id: bigint): Lease | undefined {
    const lease = this.#leases.get(id);
    if (!lease) return undefined;
    this.#leases.delete(id);
    this.#heap.delete(this.#deadlines.get(lease)!);
    this.#deadlines.delete(lease);
    this.revoked++;
    return lease;
  }

  attach(key: string, before: bigint, after: bigint): void {
    if (before !== 0n) this.#leases.get(before)?.keys.delete(key);
    if (after !== 0n) this.#leases.get(after)?.keys.add(key);
  }

  /** Pops up to `limit` expired leases. The caller must remove or requeue each. */
  popExpired(now: number, limit: number): Lease[] {
    const found: Lease[] = [];
    for (
      let top = this.#heap.peek();
      top && top.at <= now && found.length < limit;
      top = this.#heap.peek()
    ) {
      this.#heap.pop();
      const { lease } = top;
      if (lease.expiry > now) this.requeue(lease, lease.expiry);
      else found.push(lease);
    }
    return found;
  }

  /** Schedules the next check of a lease that is not in the heap, as after a failed revocation. */
  requeue(lease: Lease, at: number): void {
    if (this.#leases.get(lease.id) !== lease) return;
    const deadline = { at, lease };
    this.#deadlines.set(lease, deadline);
    this.#heap.push(deadline);
  }

  /** The earliest time at which a lease may expire, in milliseconds. */
  nextExpiry(): number | undefined {
    return this.#heap.peek()?.at;
  }
}
