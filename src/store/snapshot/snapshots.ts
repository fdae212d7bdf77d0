// Writes, loads and installs a member's snapshots. Also prunes compacted versions, except while a
// snapshot is written or installed.

import { existsSync, mkdirSync, renameSync } from "node:fs";
import { syncDirectory } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock, wait } from "../../platform/time/clock.ts";
import { Slices } from "../../platform/time/slices.ts";
import { startupSlices } from "../../platform/time/steps.ts";
import type { MemberMetrics } from "../model/metrics.ts";
import type { SnapshotMeta } from "../raft/entry.ts";
import { StateMachine } from "../state/machine.ts";
import { SnapshotLoader, snapshotOf } from "./content.ts";
import {
  newestSnapshot,
  readSnapshot,
  receivedPath,
  removeOlderSnapshots,
  rereadSnapshot,
  type SnapshotId,
  snapshotPath,
  verifySnapshot,
  writeSnapshot,
} from "./file.ts";

/** Milliseconds of pruning in one turn of the event loop. */
const PRUNE_SLICE = 5;

export interface SavedSnapshot {
  readonly path: string;
  readonly meta: SnapshotMeta;
}

/** Whether a snapshot's file is still there and intact. Logs why not. */
export async function isReadable({ path }: SavedSnapshot): Promise<boolean> {
  try {
    await verifySnapshot(path);
    return true;
  } catch (error) {
    logger("etcd").error("Snapshot file is damaged; writing it again from memory", error, { path });
    return false;
  }
}

export class Snapshots {
  readonly #clock: Clock;
  readonly dir: string;
  readonly #state: StateMachine;
  #newest: SavedSnapshot | undefined;
  #saving: Promise<SavedSnapshot> | undefined;
  #pruning: Promise<void> | undefined;
  #installing: Promise<void> | undefined;
  #openReaders = 0;

  readonly #metrics: MemberMetrics;

  constructor(dir: string, state: StateMachine, metrics: MemberMetrics, clock: Clock = realClock) {
    this.#clock = clock;
    this.dir = dir;
    this.#state = state;
    this.#metrics = metrics;
  }

  /** The number of readers that prevent pruning. */
  get openReaders(): number {
    return this.#openReaders;
  }

  get newest(): SavedSnapshot | undefined {
    return this.#newest;
  }

  /** Whether a snapshot is being written. */
  get isSaving(): boolean {
    return this.#saving !== undefined;
  }

  /** Loads the newest snapshot into the empty state. Throws CorruptFile. */
  async load(): Promise<void> {
    mkdirSync(this.dir, { recursive: true, mode: 0o700 });
    const found = newestSnapshot(this.dir);
    if (!found) return;
    await this.#read(found.path, found, this.#state, startupSlices());
  }

  /** Loads the newest snapshot, if there is one, into another state, without yielding. */
  loadCopy(into: StateMachine): void {
    if (!this.#newest) return;
    const { path, meta } = this.#newest;
    const loader = new SnapshotLoader(into, meta);
    for (const chunk of rereadSnapshot(path)) loader.add(chunk, 0);
    loader.finish();
  }

  /** Writes a snapshot, or waits for the one in progress. */
  save(): Promise<SavedSnapshot> {
    this.#saving ??= this.#save().finally(() => {
      this.#saving = undefined;
      this.prune();
    });
    return this.#saving;
  }

  /**
   * Replaces the state with a received snapshot, and resolves once it is durable. The old state
   * stays readable until then.
   */
  install(meta: SnapshotMeta): Promise<void> {
    this.#installing = this.#install(meta).finally(() => {
      this.#installing = undefined;
      this.prune();
    });
    return this.#installing;
  }

  async #install(meta: SnapshotMeta): Promise<void> {
    await this.#saving?.catch(() => {});
    await this.#pruning;
    const path = snapshotPath(this.dir, meta);
    const received = receivedPath(this.dir, meta);
    if (existsSync(received)) {
      renameSync(received, path);
      syncDirectory(this.dir);
    }
    const next = new StateMachine();
    next.mvcc.compressor = this.#state.mvcc.compressor?.fork();
    await this.#read(path, meta, next, new Slices()).catch((error: unknown) => {
      next.mvcc.compressor?.close();
      throw error;
    });
    this.#state.replaceWith(next);
    await removeOlderSnapshots(this.dir, meta);
  }

  /** --compaction-batch-limit, and --compaction-sleep-interval in milliseconds. 0 means none. */
  pacing = { batchLimit: 0, sleepInterval: 0 };

  /** Frees compacted versions in the background, unless they are being read. */
  prune(): void {
    if (this.#pruning || this.#saving || this.#installing || this.#openReaders > 0) return;
    this.#pruning = this.#prune();
  }

  async #prune(): Promise<void> {
    const { compaction, compactionPause } = this.#metrics;
    const start = performance.now();
    for (let done = false; !done;) {
      // Also wait before the first step, because watchers still need the events that were applied
      // with the compaction.
      await nextTurn();
      const sliceStart = performance.now();
      const { batchLimit, sleepInterval } = this.pacing;
      do done = this.#state.mvcc.prune(batchLimit || 1);
      while (!done && !batchLimit && performance.now() - sliceStart < PRUNE_SLICE);
      compactionPause.observe(performance.now() - sliceStart);
      if (!done && sleepInterval > 0) await wait(this.#clock, sleepInterval);
    }
    compaction.observe(performance.now() - start);
    this.#pruning = undefined;
  }

  /** Resolves when pruning has finished. */
  async waitForPruning(): Promise<void> {
    await this.#pruning;
  }

  /** Prevents pruning until the result is disposed. */
  async blockPruning(): Promise<Disposable> {
    this.#openReaders++;
    await this.#pruning;
    return {
      [Symbol.dispose]: () => {
        this.#openReaders--;
        this.prune();
      },
    };
  }

  /** Resolves when no snapshot is being written and pruning has finished. */
  async idle(): Promise<void> {
    await this.#saving?.catch((error) => logger("etcd").error("Failed to save snapshot", error));
    await this.#pruning;
  }

  async #save(): Promise<SavedSnapshot> {
    await this.#installing?.catch(() => {});
    await this.#pruning;
    const { id, chunks } = snapshotOf(this.#state);
    const meta = { ...id, configuration: this.#state.membership.configuration };
    const path = await this.#metrics.timed(this.#metrics.snapSave, () =>
      writeSnapshot(this.dir, id, chunks, this.#metrics),
    );
    // Update this before removing the older file, which a sender may be about to open.
    const saved = { path, meta };
    this.#newest = saved;
    await removeOlderSnapshots(this.dir, id);
    logger("etcd").info(
      "Saved snapshot",
      { index: id.index, revision: this.#state.mvcc.revision },
      2,
    );
    return saved;
  }

  /** @param into an empty state machine */
  async #read(
    path: string,
    { index, term }: SnapshotId,
    into: StateMachine,
    slices: Slices,
  ): Promise<void> {
    const now = this.#clock.elapsed();
    const loader = new SnapshotLoader(into, { index, term });
    await readSnapshot(path, (chunk) => {
      loader.add(chunk, now);
      return slices.isOver ? slices.pause() : undefined;
    });
    loader.finish();
    this.#newest = { path, meta: { index, term, configuration: into.membership.configuration } };
  }
}

const nextTurn = () => new Promise<void>((resolve) => setImmediate(resolve));
