/** The per-entry overhead in the log, in bytes. */
const ENTRY_OVERHEAD = 48;
/** A log of this size has enough entries, however few they are. */
const ENOUGH_BYTES = 64 * 1024 * 1024;
/** Beyond its data, replaying an entry takes as long as loading this many bytes of a snapshot. */
const REPLAY_OVERHEAD = 256;
/** A snapshot is due once a start would cost this many times as much as one from a new snapshot. */
const MAX_START_FACTOR = 1.5;

/**
 * Decides when to take a snapshot. A fixed entry count would get ever more expensive as the store
 * grows, so the log must also have grown by half the state's size. This keeps write amplification
 * within 3.
 *
 * The snapshot must also save a third of a start's work. It holds the history too, so it saves
 * nothing while the log only adds large values to the state, and most just after a compaction.
 */
export class SnapshotTrigger {
  readonly #entries: number;
  /** The index of the last attempt, and the log's growth since. */
  #index = 0;
  #bytes = 0;
  /** The cost of loading the newest snapshot and replaying the log, in bytes of a snapshot. */
  #startCost = 0;

  /** @param entries the minimum number of log entries between two snapshots, unless they are large */
  constructor(entries: number) {
    this.#entries = entries;
  }

  /** Counts the size of a log entry that was applied, or replayed at startup. */
  recordEntry(dataBytes: number): void {
    this.#bytes += dataBytes + ENTRY_OVERHEAD;
    this.#startCost += dataBytes + REPLAY_OVERHEAD;
  }

  /** Called once a snapshot was written or loaded, with the estimated size of the state. */
  recordSnapshot(stateBytes: number): void {
    this.#startCost = stateBytes;
  }

  /** @param stateBytes the estimated size of a snapshot */
  isDue(index: number, stateBytes: number): boolean {
    const isLong = index - this.#index >= this.#entries || this.#bytes >= ENOUGH_BYTES;
    const isAffordable = this.#bytes * 2 >= stateBytes;
    return isLong && isAffordable && this.#startCost >= MAX_START_FACTOR * stateBytes;
  }

  /** Restarts the interval at this index, whether or not the snapshot then succeeds. */
  reset(index: number): void {
    this.#index = index;
    this.#bytes = 0;
  }
}
