// A value compressor for tests whose values are too few and too short for the default limits and
// for zstd.

import { copyBytes } from "../../platform/bytes.ts";
import type { BlockCodec, ScheduleTask } from "../mvcc/block.ts";
import { ValueCompressor } from "../mvcc/compressor.ts";
import type { Disk } from "../mvcc/spilled.ts";

/**
 * A codec for which nearly every block is worth keeping: it remembers the input, and returns its
 * number.
 */
export class FakeCodec implements BlockCodec {
  decompressions = 0;
  readonly #inputs: Uint8Array[] = [];

  compress(bytes: Uint8Array): Uint8Array {
    const digits: number[] = [];
    for (let n = this.#inputs.push(copyBytes(bytes)); n > 0; n >>= 8) digits.push(n & 255);
    return Uint8Array.from(digits);
  }

  decompress(digits: Uint8Array): Uint8Array {
    this.decompressions++;
    return copyBytes(this.#inputs[digits.reduceRight((n, digit) => (n << 8) | digit, 0) - 1]!);
  }
}

/** Returns a compressor that makes a block of every few values. */
export const newEagerCompressor = (
  codec: BlockCodec,
  schedule: ScheduleTask = (task) => setImmediate(task),
  disk?: Disk,
): ValueCompressor =>
  new ValueCompressor(
    codec,
    schedule,
    {
      minStoreBytes: 0,
      minValueBytes: 1,
      blockBytes: 128,
      batchBytes: 4,
    },
    disk,
  );

/** Holds scheduled tasks until the test runs them. */
export class ManualTasks {
  readonly #tasks: (() => void)[] = [];
  readonly schedule: ScheduleTask = (task) => this.#tasks.push(task);
  /** The milliseconds that pass between two readings of `clock`. */
  stepTime = 1 / 16;
  #time = 0;
  readonly clock = { elapsed: (): number => (this.#time += this.stepTime) };

  runNext(): void {
    this.#tasks.shift()?.();
  }

  runAll(): void {
    while (this.#tasks.length > 0) this.runNext();
  }
}
