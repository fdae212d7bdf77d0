// Connects the value compressor to the runtime's zstd and timers.
import { runtime } from "../../platform/runtime/runtime.ts";
import { type Clock, realClock, UNREF } from "../../platform/time/clock.ts";
import type { BlockCodec } from "../mvcc/block.ts";
import { ValueCompressor } from "../mvcc/compressor.ts";
import type { Disk } from "../mvcc/spilled.ts";

export const zstdCodec: BlockCodec = {
  // The result is copied, because it may be part of a larger allocation that the block would keep
  // in memory.
  compress: (bytes) => new Uint8Array(runtime.zstdCompress(bytes, 1)),
  decompress: (bytes) => runtime.zstdDecompress(bytes),
};

/** Returns a compressor for one store. Its background work does not keep the process alive. */
export const newZstdCompressor = (clock: Clock = realClock, disk?: Disk): ValueCompressor =>
  new ValueCompressor(zstdCodec, (task, delay) => clock.after(delay, task, UNREF), undefined, disk);
