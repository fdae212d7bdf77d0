// Waits for Raft events, with the timeouts and errors of etcd's server/etcdserver/v3_server.go.

import type { Clock } from "../../platform/time/clock.ts";
import { Refused } from "../mvcc/errors.ts";
import type { Entry, Position } from "../raft/entry.ts";
import type { Status } from "../raft/types.ts";

interface Waiter {
  readonly since: number;
  resolve(): void;
  reject(error: Error): void;
}

/**
 * Milliseconds allowed for slow disks and large entries. The request timeout is this value plus two
 * election timeouts.
 */
const BASE_REQUEST_TIMEOUT = 5000;

export class Deadlines {
  readonly #clock: Clock;
  readonly #electionTimeout: number;
  readonly #network: { connectedSince(id: bigint): number | undefined };
  #leader = 0n;
  #isLeader = false;
  /** When the current leader became known. */
  #electedAt = Number.NEGATIVE_INFINITY;
  #entryWaiters: (Waiter & { at: Position })[] = [];
  #nextEntryWaiters: Waiter[] = [];
  #transferWaiters: (Waiter & { target: bigint })[] = [];
  #indexWaiters: (Waiter & { index: number })[] = [];
  #leaderWaiters: Waiter[] = [];

  /** @param election milliseconds */
  constructor(
    election: number,
    network: { connectedSince(id: bigint): number | undefined },
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#electionTimeout = election;
    this.#network = network;
  }

  /** Milliseconds that a request may take. */
  get requestTimeout(): number {
    return BASE_REQUEST_TIMEOUT + 2 * this.#electionTimeout;
  }

  /** Returns the error for a timed-out request that started at `since`. */
  timeoutError(since: number): Refused {
    if (since > this.#electedAt - 2 * this.#electionTimeout && since < this.#electedAt)
      return new Refused("timeout-leader-failure");
    const connected =
      this.#isLeader || this.#leader === 0n
        ? undefined
        : this.#network.connectedSince(this.#leader);
    const lost =
      !this.#isLeader && this.#leader !== 0n && (connected === undefined || connected > since);
    return new Refused(lost ? "timeout-connection-lost" : "timeout");
  }

  /**
   * Resolves once the entry at this position is applied; rejects if an entry from another term is
   * applied at that index.
   */
  waitForEntry(at: Position, since: number): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#entryWaiters.push({ at, since, resolve, reject }),
    );
  }

  /** Resolves when the next entry is applied. */
  waitForNextEntry(since: number): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#nextEntryWaiters.push({ since, resolve, reject }),
    );
  }

  /** Resolves when `target` is the leader. */
  waitForTransfer(target: bigint): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#transferWaiters.push({ target, since: this.#clock.elapsed(), resolve, reject }),
    );
  }

  /** Rejects pending leadership transfers whose target is member `id`. */
  abortTransfer(id: bigint): void {
    this.#transferWaiters = this.#transferWaiters.filter((w) => {
      if (w.target === id) w.reject(new Refused("bad-transferee"));
      return w.target !== id;
    });
  }

  /** Resolves once an entry of this index is applied. */
  waitForIndex(index: number): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#indexWaiters.push({ index, since: this.#clock.elapsed(), resolve, reject }),
    );
  }

  /** Resolves when a leader is known. */
  waitForLeader(): Promise<void> {
    return new Promise((resolve, reject) =>
      this.#leaderWaiters.push({ since: this.#clock.elapsed(), resolve, reject }),
    );
  }

  onEntryApplied(entry: Entry): void {
    if (this.#nextEntryWaiters.length > 0)
      for (const w of this.#nextEntryWaiters.splice(0)) w.resolve();
    if (this.#indexWaiters.length > 0) this.#resolveUpTo(entry.index);
    if (this.#entryWaiters.length === 0) return;
    this.#entryWaiters = this.#entryWaiters.filter((w) => {
      if (w.at.index !== entry.index) return true;
      if (w.at.term === entry.term) w.resolve();
      else w.reject(new Refused("leader-changed"));
      return false;
    });
  }

  /** A snapshot replaced the entries up to `index`, so their outcome is unknown. */
  onSnapshotInstalled(index: number): void {
    this.#resolveUpTo(index);
    this.#entryWaiters = this.#entryWaiters.filter((w) => {
      if (w.at.index > index) return true;
      w.reject(new Refused("timeout-leader-failure"));
      return false;
    });
  }

  /** The entries starting at `from` were removed from the log. */
  onEntriesRetracted(from: number, error: Refused): void {
    this.#entryWaiters = this.#entryWaiters.filter((w) => {
      if (w.at.index < from) return true;
      w.reject(error);
      return false;
    });
    for (const w of this.#nextEntryWaiters.splice(0)) w.reject(error);
  }

  onStatusChange({ leader, role }: Status): void {
    this.#isLeader = role === "leader";
    if (leader === this.#leader) return;
    this.#leader = leader;
    if (leader === 0n) return;
    this.#electedAt = this.#clock.elapsed();
    for (const w of this.#leaderWaiters.splice(0)) w.resolve();
    this.#transferWaiters = this.#transferWaiters.filter((w) => {
      if (w.target === leader) w.resolve();
      else w.reject(new Refused("transfer-timeout"));
      return false;
    });
  }

  expire(now: number): void {
    const rejectExpired = <W extends Waiter>(
      waiting: W[],
      timeout: number,
      reason: (w: W) => Refused,
    ): W[] =>
      waiting.filter((w) => {
        if (w.since > now - timeout) return true;
        w.reject(reason(w));
        return false;
      });
    this.#entryWaiters = rejectExpired(this.#entryWaiters, this.requestTimeout, (w) =>
      this.timeoutError(w.since),
    );
    this.#nextEntryWaiters = rejectExpired(this.#nextEntryWaiters, this.requestTimeout, (w) =>
      this.timeoutError(w.since),
    );
    this.#indexWaiters = rejectExpired(this.#indexWaiters, this.requestTimeout, (w) =>
      this.timeoutError(w.since),
    );
    this.#leaderWaiters = rejectExpired(
      this.#leaderWaiters,
      this.requestTimeout,
      () => new Refused("no-leader"),
    );
    this.#transferWaiters = rejectExpired(
      this.#transferWaiters,
      2 * this.#electionTimeout,
      () => new Refused("transfer-timeout"),
    );
  }

  rejectAll(error: Refused): void {
    const lists: Waiter[][] = [
      this.#entryWaiters,
      this.#nextEntryWaiters,
      this.#transferWaiters,
      this.#indexWaiters,
      this.#leaderWaiters,
    ];
    for (const list of lists) for (const w of list.splice(0)) w.reject(error);
  }

  #resolveUpTo(index: number): void {
    this.#indexWaiters = this.#indexWaiters.filter((w) => {
      if (w.index > index) return true;
      w.resolve();
      return false;
    });
  }
}
