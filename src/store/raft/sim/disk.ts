// A simulated disk with the recovery behaviour of wal/. A crash keeps a random prefix of the
// unsynced frames. It can also be full or broken.

import type { Entry, SnapshotMeta } from "../entry.ts";
import type { HardState, StoredState } from "../types.ts";
import type { Random } from "./random.ts";
import type { Schedule } from "./schedule.ts";

/** A snapshot of the state machine at `meta.index`. */
export interface SavedState {
  meta: SnapshotMeta;
  chunks: readonly unknown[];
}

export interface Frame {
  write: number;
  snapshot: SavedState | undefined;
  hardState: HardState | undefined;
  entries: readonly Entry[];
}

export interface DiskEvents {
  /** All writes up to this one are on the disk. */
  synced(write: number): void;
  /**
   * A write failed, along with those queued behind it. Writes resume after retry() or discard(),
   * unless the disk is broken.
   */
  failed(frames: readonly Frame[], broken: boolean): void;
}

export class SimDisk {
  readonly #random: Random;
  readonly #schedule: Schedule;
  readonly #events: DiskEvents;
  /** The durable state. */
  #snapshot: SavedState | undefined;
  #base: SnapshotMeta;
  #hardState: HardState;
  #entries: Entry[];
  /** The frames that are written but not synced. */
  #pending: Frame[] = [];
  #syncing = false;
  /** Set after a failed write, until retry() or discard(). */
  #failed = false;
  #broken = false;
  /** The hard state of discarded writes. It is added to the next write. */
  #unsavedHardState: HardState | undefined;
  /** The number of crashes. It keeps a sync that a crash interrupted from completing later. */
  #epoch = 0;
  full = false;
  /** Milliseconds that a sync takes. */
  latency: () => number;

  constructor(random: Random, schedule: Schedule, stored: StoredState, events: DiskEvents) {
    this.#random = random;
    this.#schedule = schedule;
    this.#events = events;
    this.#base = stored.base;
    this.#hardState = stored.hardState;
    this.#entries = [...stored.entries];
    this.latency = () => random.between(0.1, 3);
  }

  get broken(): boolean {
    return this.#broken;
  }

  /** Frames that are written while others are being synced share the next sync. */
  write(frame: Frame): void {
    this.#pending.push(frame);
    this.#start();
  }

  /** Saves a local snapshot, and drops the log before it. */
  save(saved: SavedState): void {
    if (saved.meta.index <= Math.max(this.#base.index, this.#snapshot?.meta.index ?? 0)) return;
    this.#snapshot = saved;
    this.#base = saved.meta;
    this.#entries = this.#entries.filter((e) => e.index > saved.meta.index);
  }

  /**
   * Fails all writes until a restart. A random prefix of the first failing batch is still
   * persisted.
   */
  break(): void {
    this.#broken = true;
  }

  /** Retries the failed writes. */
  retry(): void {
    if (this.#broken) return;
    this.#failed = false;
    this.#start();
  }

  /** Drops the failed writes, and all queued after them. */
  discard(): void {
    this.#unsavedHardState =
      this.#pending.findLast((f) => f.hardState)?.hardState ?? this.#unsavedHardState;
    this.#pending = [];
    this.#failed = false;
  }

  /** Simulates a power loss. */
  crash(): void {
    this.#epoch++;
    if (!this.#failed) this.#persistRandomPrefix();
    this.#pending = [];
    this.#unsavedHardState = undefined;
    this.#syncing = this.#failed = this.#broken = false;
  }

  /** Entries after the snapshot are returned unchanged, even if they predate its installation. */
  read(): { stored: StoredState; snapshot: SavedState | undefined } {
    const snapshot = this.#snapshot;
    if (snapshot && snapshot.meta.index > this.#base.index) {
      this.#base = snapshot.meta;
      this.#entries = this.#entries.filter((e) => e.index > snapshot.meta.index);
    }
    return {
      stored: { hardState: this.#hardState, base: this.#base, entries: [...this.#entries] },
      snapshot,
    };
  }

  #start(): void {
    if (!this.#syncing && !this.#failed && this.#pending.length > 0) this.#sync();
  }

  #sync(): void {
    this.#syncing = true;
    this.#after(() => {
      if (this.full || this.#broken) return this.#fail();
      // Installing a snapshot and resetting the log are separate steps.
      const next = this.#pending[0]!.snapshot;
      if (next && this.#snapshot !== next) {
        this.#snapshot = next;
        return this.#after(() => this.#end(1));
      }
      const snapshot = this.#pending.findIndex((f, i) => i > 0 && f.snapshot);
      this.#end(next ? 1 : snapshot < 0 ? this.#pending.length : snapshot);
    });
  }

  #end(count: number): void {
    if (this.full || this.#broken) return this.#fail();
    const synced = this.#pending.splice(0, count);
    this.#syncing = false;
    for (const frame of synced) this.#persist(frame);
    this.#start();
    this.#events.synced(synced.at(-1)!.write);
  }

  #after(run: () => void): void {
    const epoch = this.#epoch;
    this.#schedule.after(this.latency(), () => {
      if (epoch === this.#epoch) run();
    });
  }

  #fail(): void {
    this.#syncing = false;
    this.#failed = true;
    if (this.#broken) this.#persistRandomPrefix();
    this.#events.failed(this.#pending, this.#broken);
  }

  #persistRandomPrefix(): void {
    for (const frame of this.#pending.slice(0, this.#random.below(this.#pending.length + 1)))
      this.#persist(frame);
  }

  #persist({ snapshot, hardState, entries }: Frame): void {
    if (snapshot) {
      this.#snapshot = snapshot;
      this.#base = snapshot.meta;
      this.#entries = [];
    }
    const state = hardState ?? this.#unsavedHardState;
    this.#unsavedHardState = undefined;
    if (state) this.#hardState = state;
    const first = entries.find((e) => e.index > this.#base.index);
    if (!first) return;
    const kept = first.index - this.#base.index - 1;
    if (kept > this.#entries.length)
      throw new Error(
        `entry ${first.index} written behind ${this.#base.index + this.#entries.length}`,
      );
    this.#entries.length = kept;
    for (let i = entries.indexOf(first); i < entries.length; i++) this.#entries.push(entries[i]!);
  }
}
