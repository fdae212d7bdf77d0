// Waits for Raft events, with the timeouts and errors of etcd's server/etcdserver/v3_server.go.
import { Refused } from "../mvcc/errors.ts";
import type { Entry, Position } from "../raft/entry.ts";
import type { Status } from "../raft/types.ts";

interface Waiter {
  readonly since: number;
  resolve(): void;
  reject(error: Error): void;
}

/** In milliseconds. It allows for slow disks and large entries. Two election timeouts are added to it. */
const BASE_REQUEST_TIMEOUT = 5000;

export class Deadlines {
  readonly #election: number;
  readonly #network: { connectedSince(id: bigint): number | undefined };
  #leader = 0n;
  #isLeader = false;
  /** When the current leader became known. */
  #electedAt = Number.NEGATIVE_INFINITY;
  #positions: (Waiter & { at: Position })[] = [];
  #progress: Waiter[] = [];
  #transfers: (Waiter & { target: bigint })[] = [];
  #indexes: (Waiter & { index: number })[] = [];
  #leaderless: Waiter[] = [];

  /** @param election milliseconds */
  constructor(election: number, network: { connectedSince(id: bigint): number | undefined }) {
    this.#election = election;
    this.#network = network;
  }

  /** Milliseconds that a request may take. */
  get requestTimeout(): number {
    return BASE_REQUEST_TIMEOUT + 2 * this.#election;
  }

  /** Returns the error for a timed-out request that started at `since`. */
  timeoutError(since: number): Refused {
    if (since > this.#electedAt - 2 * this.#election && since < this.#electedAt) return new Refused("timeout-leader-failure");
    const connected = this.#isLeader || this.#leader === 0n ? undefined : this.#network.connectedSince(this.#leader);
    const lost = !this.#isLeader && this.#leader !== 0n && (connected === undefined || connected > since);
    return new Refused(lost ? "timeout-connection-lost" : "timeout");
  }

  /** Resolves once the entry at this position is applied; rejects when another took its place. */
  waitForEntry(at: Position, since: number): Promise<void> {
    return new Promise((resolve, reject) => this.#positions.push({ at, since, resolve, reject }));
  }

  /** Resolves with the next entry that is applied. */
  waitForNextEntry(since: number): Promise<void> {
    return new Promise((resolve, reject) => this.#progress.push({ since, resolve, reject }));
  }

  /** Resolves when `target` is the leader. */
  waitForTransfer(target: bigint): Promise<void> {
    return new Promise((resolve, reject) => this.#transfers.push({ target, since: performance.now(), resolve, reject }));
  }

  /** Fails a leadership transfer to this member. */
  abortTransfer(id: bigint): void {
    this.#transfers = this.#transfers.filter((w) => {
      if (w.target === id) w.reject(new Refused("bad-transferee"));
      return w.target !== id;
    });
  }

  /** Resolves once an entry of this index is applied. */
  waitForIndex(index: number): Promise<void> {
    return new Promise((resolve, reject) => this.#indexes.push({ index, since: performance.now(), resolve, reject }));
  }

  /** Resolves when a leader is known. */
  waitForLeader(): Promise<void> {
    return new Promise((resolve, reject) => this.#leaderless.push({ since: performance.now(), resolve, reject }));
  }

  applied(entry: Entry): void {
    if (this.#progress.length > 0) for (const w of this.#progress.splice(0)) w.resolve();
    if (this.#indexes.length > 0) this.#resolveUpTo(entry.index);
    if (this.#positions.length === 0) return;
    this.#positions = this.#positions.filter((w) => {
      if (w.at.index !== entry.index) return true;
      if (w.at.term === entry.term) w.resolve();
      else w.reject(new Refused("leader-changed"));
      return false;
    });
  }

  /** A snapshot replaced the entries up to `index`, so their outcome is unknown. */
  skipped(index: number): void {
    this.#resolveUpTo(index);
    this.#positions = this.#positions.filter((w) => {
      if (w.at.index > index) return true;
      w.reject(new Refused("timeout-leader-failure"));
      return false;
    });
  }

  /** The entries starting at `from` were removed from the log. */
  retracted(from: number, error: Refused): void {
    this.#positions = this.#positions.filter((w) => {
      if (w.at.index < from) return true;
      w.reject(error);
      return false;
    });
    for (const w of this.#progress.splice(0)) w.reject(error);
  }

  status({ leader, role }: Status): void {
    this.#isLeader = role === "leader";
    if (leader === this.#leader) return;
    this.#leader = leader;
    if (leader === 0n) return;
    this.#electedAt = performance.now();
    for (const w of this.#leaderless.splice(0)) w.resolve();
    this.#transfers = this.#transfers.filter((w) => {
      if (w.target === leader) w.resolve();
      else w.reject(new Refused("transfer-timeout"));
      return false;
    });
  }

  expire(now: number): void {
    const live = <W extends Waiter>(waiting: W[], timeout: number, reason: (w: W) => Refused): W[] =>
      waiting.filter((w) => {
        if (w.since > now - timeout) return true;
        w.reject(reason(w));
        return false;
      });
    this.#positions = live(this.#positions, this.requestTimeout, (w) => this.timeoutError(w.since));
    this.#progress = live(this.#progress, this.requestTimeout, (w) => this.timeoutError(w.since));
    this.#indexes = live(this.#indexes, this.requestTimeout, (w) => this.timeoutError(w.since));
    this.#leaderless = live(this.#leaderless, this.requestTimeout, () => new Refused("no-leader"));
    this.#transfers = live(this.#transfers, 2 * this.#election, () => new Refused("transfer-timeout"));
  }

  rejectAll(error: Refused): void {
    const lists: Waiter[][] = [this.#positions, this.#progress, this.#transfers, this.#indexes, this.#leaderless];
    for (const list of lists) for (const w of list.splice(0)) w.reject(error);
  }

  #resolveUpTo(index: number): void {
    this.#indexes = this.#indexes.filter((w) => {
      if (w.index > index) return true;
      w.resolve();
      return false;
    });
  }
}
