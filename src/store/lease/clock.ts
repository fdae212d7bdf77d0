// Expires leases on the leader, with one timer for the next expiry.

import { logger } from "../../platform/log.ts";
import { type Clock, type Timer, UNREF } from "../../platform/time/clock.ts";
import { Refused } from "../mvcc/errors.ts";
import type { Lease, Lessor } from "./lessor.ts";

/** Limits the revocations per timer run, which spreads out mass expiries. */
const MAX_REVOCATIONS = 500;
const REVOKE_RETRY_MS = 500;

export class LeaseExpirer {
  readonly #lessor: Lessor;
  readonly #revoke: (id: bigint) => Promise<unknown>;
  readonly #time: Clock;
  #timer: Timer | undefined;
  #due = Number.POSITIVE_INFINITY;
  #running = false;
  /** The number of expired leases, for metrics. */
  expiredCount = 0;

  constructor(lessor: Lessor, revoke: (id: bigint) => Promise<unknown>, time: Clock) {
    this.#time = time;
    this.#lessor = lessor;
    this.#revoke = revoke;
  }

  start(): void {
    this.#running = true;
    this.reschedule();
  }

  stop(): void {
    this.#running = false;
    this.#timer?.cancel();
    this.#due = Number.POSITIVE_INFINITY;
  }

  /** Resets a lease's TTL. Returns undefined if it does not exist. */
  renew(id: bigint): Lease | undefined {
    return this.#lessor.renew(id, this.#time.elapsed());
  }

  /** Returns the remaining TTL in whole seconds, or 0 if the lease has expired. */
  remainingTtl(lease: Lease): number {
    return Math.max(0, Math.floor((lease.expiry - this.#time.elapsed()) / 1000));
  }

  /**
   * Reschedules the timer if the next lease expiry is earlier than the timer's current deadline.
   */
  reschedule(): void {
    if (!this.#running) return;
    const next = this.#lessor.nextExpiry();
    if (next === undefined || next >= this.#due) return;
    this.#timer?.cancel();
    this.#due = next;
    this.#timer = this.#time.after(
      Math.max(0, next - this.#time.elapsed()) + 1,
      () => this.#fire(),
      UNREF,
    );
  }

  #fire(): void {
    this.#due = Number.POSITIVE_INFINITY;
    for (const lease of this.#lessor.popExpired(this.#time.elapsed(), MAX_REVOCATIONS)) {
      this.expiredCount++;
      this.#revoke(lease.id).catch((error: unknown) => {
        if (error instanceof Refused && error.reason === "lease-not-found") return;
        // The alarm is reported by itself, and may last for days.
        const isHalted = error instanceof Refused && error.reason === "corrupt";
        if (this.#running && !isHalted)
          logger("etcd").error("Failed to revoke expired lease; will retry", error, {
            lease: lease.id.toString(16),
          });
        this.#lessor.requeue(lease, this.#time.elapsed() + REVOKE_RETRY_MS);
        this.reschedule();
      });
    }
    this.reschedule();
  }
}
