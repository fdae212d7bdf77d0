// Queues Raft's writes to the WAL. Writes that arrive during an fdatasync share the next one (group
// commit).
import type { Clock } from "../../platform/time/clock.ts";
import { writeOut } from "../../rpc/server.ts";
import type { Entry, SnapshotMeta } from "../raft/entry.ts";
import type { HardState } from "../raft/types.ts";
import { type Wal, WalError } from "../wal/wal.ts";

export interface WalWrite {
  /** The sequence number from Raft's Ready. */
  readonly sequence: number;
  readonly snapshot: SnapshotMeta | undefined;
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
}

export interface WalWriteCallbacks {
  /** All writes up to this one are on the disk. */
  onDurable(write: number): void;
  /** Installs a received snapshot, and resolves once it is durable. */
  installSnapshot(meta: SnapshotMeta): Promise<void>;
  /**
   * Called when a WAL write fails. No more writes are attempted until retry() or discard() is
   * called.
   */
  onError(error: WalError, writes: readonly WalWrite[]): void;
}

export class WalWriteQueue {
  /**
   * Whether to flush messages before a write blocks the event loop, so that followers write in
   * parallel.
   */
  flushesMessagesFirst = false;
  readonly #wal: Wal;
  readonly #events: WalWriteCallbacks;
  readonly #clock: Clock;
  #appendingSince: number | undefined;
  /** Whether the last write has failed. It stays set during a retry. */
  isFailing = false;
  #queue: WalWrite[] = [];
  #running: Promise<void> | undefined;
  #writing = false;
  #failed = false;
  /** The hard state of discarded writes. It is added to each write, until one succeeds. */
  #unsavedHardState: HardState | undefined;

  constructor(wal: Wal, clock: Clock, events: WalWriteCallbacks) {
    this.#clock = clock;
    this.#wal = wal;
    this.#events = events;
  }

  /** Whether a write is in progress or has failed. */
  get busy(): boolean {
    return this.#writing || this.#failed;
  }

  get writing(): boolean {
    return this.#writing;
  }

  /** How long the current append has taken, or 0. */
  get appendMillis(): number {
    return this.#appendingSince === undefined ? 0 : this.#clock.elapsed() - this.#appendingSince;
  }

  /** The term that is on the disk. */
  get savedTerm(): number {
    return this.#wal.hardState.term;
  }

  add(write: WalWrite): void {
    this.#queue.push(write);
    this.#start();
  }

  /** Retries the failed writes. */
  retry(): void {
    this.#failed = false;
    this.#start();
  }

  /** Drops the failed entries, and all queued after them. */
  discard(): void {
    this.#unsavedHardState = this.#hardStateOf(this.#queue);
    this.#queue = [];
    this.#failed = false;
  }

  /** Resolves when no write is under way. */
  async idle(): Promise<void> {
    await this.#running;
  }

  #start(): void {
    if (!this.#failed && this.#queue.length > 0)
      this.#running ??= this.#run().finally(() => this.#restart());
  }

  #restart(): void {
    this.#running = undefined;
    this.#start();
  }

  async #run(): Promise<void> {
    while (this.#queue.length > 0 && !this.#failed) {
      if (this.flushesMessagesFirst) {
        writeOut();
        // Batch the other writes of this event loop turn.
        await new Promise((resolve) => setImmediate(resolve));
      }
      const writes = this.#queue[0]!.snapshot ? [this.#queue[0]!] : this.#untilSnapshot();
      this.#writing = true;
      try {
        await this.#persist(writes);
        this.#unsavedHardState = undefined;
        this.#endWrite(false);
      } catch (error) {
        this.#endWrite(true);
        this.#failed = true;
        this.#events.onError(
          error instanceof WalError ? error : new WalError(String(error), true, error),
          this.#queue,
        );
        return;
      }
      this.#queue.splice(0, writes.length);
      this.#events.onDurable(writes.at(-1)!.sequence);
    }
  }

  #endWrite(hasFailed: boolean): void {
    this.#writing = false;
    this.#appendingSince = undefined;
    this.isFailing = hasFailed;
  }

  #untilSnapshot(): WalWrite[] {
    const at = this.#queue.findIndex((w) => w.snapshot);
    return at < 0 ? [...this.#queue] : this.#queue.slice(0, at);
  }

  async #persist(writes: readonly WalWrite[]): Promise<void> {
    const { snapshot } = writes[0]!;
    if (snapshot) {
      await this.#events.installSnapshot(snapshot);
      this.#wal.resetToSnapshot(snapshot.index, this.#hardStateOf(writes) ?? this.#wal.hardState);
      this.#appendingSince = this.#clock.elapsed();
      if (writes[0]!.entries.length > 0) await this.#wal.append(writes[0]!.entries);
      return;
    }
    const entries = writes.length === 1 ? writes[0]!.entries : writes.flatMap((w) => w.entries);
    const hardState = this.#hardStateOf(writes);
    this.#appendingSince = this.#clock.elapsed();
    if (entries.length > 0 || hardState) await this.#wal.append(entries, hardState);
  }

  #hardStateOf(writes: readonly WalWrite[]): HardState | undefined {
    return writes.findLast((w) => w.hardState)?.hardState ?? this.#unsavedHardState;
  }
}
