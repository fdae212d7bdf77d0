// A value compressor for tests whose values are too few and too short for the default limits and
// for zstd.

import { copyBytes } from "../../platform/bytes.ts";
import type { BlockCodec, ScheduleTask } from "../mvcc/block.ts";
import { ValueCompressor } from "../mvcc/compressor.ts";

/**
 * A codec for which every block is worth keeping: it returns an empty array, and remembers the
 * input by that array's identity.
 */
export class FakeCodec implements BlockCodec {
  decompressions = 0;
  readonly #inputs = new WeakMap<Uint8Array, Uint8Array>();

  compress(bytes: Uint8Array): Uint8Array {
    const handle = new Uint8Array(0);
    this.#inputs.set(handle, copyBytes(bytes));
    return handle;
  }

  decompress(handle: Uint8Array): Uint8Array {
    this.decompressions++;
    return copyBytes(this.#inputs.get(handle)!);
  }
}

/** Returns a compressor that makes a block of every few values. */
export const newEagerCompressor = (
  codec: BlockCodec,
  schedule: ScheduleTask = (task) => setImmediate(task),
): ValueCompressor =>
  new ValueCompressor(codec, schedule, {
    minStoreBytes: 0,
    minValueBytes: 1,
    blockBytes: 128,
    batchBytes: 12,
  });

/** Holds scheduled tasks until the test runs them. */
export class ManualTasks {
  readonly #tasks: (() => void)[] = [];
  readonly schedule: ScheduleTask = (task) => this.#tasks.push(task);

  runNext(): void {
    this.#tasks.shift()?.();
  }

  runAll(): void {
    while (this.#tasks.length > 0) this.runNext();
  }
}
