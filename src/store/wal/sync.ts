// Runs fdatasync on the event loop while the disk is fast, and on the thread pool otherwise. A fast
// disk takes 0.1 ms, and a thread handoff costs as much again, which halves the writes per second.
import {
  fdatasync,
  fdatasyncSync,
  fsync,
  fsyncDirectory,
  fsyncSync,
} from "../../platform/durable.ts";
import { syncDirectory } from "../../platform/files.ts";

/**
 * If the average fdatasync takes longer than this many milliseconds, syncs move from the event loop
 * to the thread pool.
 */
const MAX_INLINE_MILLIS = 1;
/** The weight of the newest sample in the moving average. */
const WEIGHT = 1 / 8;
/**
 * The number of syncs on the pool before trying inline again. It doubles while the disk stays slow.
 */
const MIN_BACKOFF = 32;
const MAX_BACKOFF = 4096;

/** Tests replace these. */
export interface SyncOps {
  /** Milliseconds. */
  now(): number;
  inline(fd: number): void;
  onPool(fd: number): Promise<void>;
}

const systemOps: SyncOps = {
  now: () => performance.now(),
  inline: fdatasyncSync,
  onPool: fdatasync,
};

export class DataSync {
  readonly #ops: SyncOps;
  #average = 0;
  #remainingOnPool = 0;
  #backoff = MIN_BACKOFF;

  constructor(ops: SyncOps = systemOps) {
    this.#ops = ops;
  }

  /** Resolves when the file's data is durable. */
  async sync(fd: number): Promise<void> {
    if (this.#remainingOnPool > 0) {
      this.#remainingOnPool--;
      return this.#ops.onPool(fd);
    }
    const started = this.#ops.now();
    this.#ops.inline(fd);
    this.#observe(this.#ops.now() - started);
  }

  #observe(milliseconds: number): void {
    this.#average += (milliseconds - this.#average) * WEIGHT;
    if (this.#average <= MAX_INLINE_MILLIS) {
      this.#backoff = Math.max(MIN_BACKOFF, this.#backoff >> 1);
      return;
    }
    this.#remainingOnPool = this.#backoff;
    this.#backoff = Math.min(this.#backoff * 2, MAX_BACKOFF);
    // Set the average to the threshold, so that the next inline sync's duration alone determines
    // whether syncs stay inline.
    this.#average = MAX_INLINE_MILLIS;
  }
}

/**
 * Steps that yield each descriptor, or each directory's path, that must be durable before they go
 * on. A failed sync is thrown into them.
 */
export type Syncs = Generator<number | string, void>;

export function syncHere(steps: Syncs): void {
  for (const target of steps) {
    try {
      if (typeof target === "number") fsyncSync(target);
      else syncDirectory(target);
    } catch (error) {
      steps.throw(error);
    }
  }
}

export async function syncOnPool(steps: Syncs): Promise<void> {
  for (const target of steps)
    await (typeof target === "number" ? fsync({ fd: target }) : fsyncDirectory(target)).catch(
      (error: unknown) => steps.throw(error),
    );
}
