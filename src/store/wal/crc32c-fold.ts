// Shortens long messages for CRC-32C, with the WebAssembly module in wasm/store.
import { compileFirstSupported } from "../../platform/wasm-kernel.ts";
import kernelBuilds from "../gen/kernel.ts";

/** The kernel's lengths are multiples of this. */
export const FOLD_STEP = 16;
/** What remains of a message. It covers the kernel's longest distance. */
export const REMAINDER_BYTES = 848;

// The memory holds the remainder, the end of the previous window, and a window that fits the L1 cache.
const HISTORY = REMAINDER_BYTES;
const WINDOW = HISTORY + REMAINDER_BYTES;
const WINDOW_BYTES = 16 * 1024;

/** The export of wasm/store, which describes its arguments. */
type Fold = (target: number, source: number, length: number) => void;

export class FoldKernel {
  readonly #fold: Fold;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;

  /** @throws where WebAssembly cannot be compiled */
  constructor(builds: readonly string[] = kernelBuilds) {
    const memory = new WebAssembly.Memory({ initial: 1, maximum: 1 });
    const instance = new WebAssembly.Instance(compileFirstSupported(builds), { env: { memory } });
    this.#fold = instance.exports.fold as Fold;
    this.#bytes = new Uint8Array(memory.buffer);
    this.#view = new DataView(memory.buffer);
  }

  /**
   * Returns bytes whose first REMAINDER_BYTES take a CRC register from 0 to where the message takes
   * it from `register`. The next call overwrites them.
   *
   * @param length a multiple of FOLD_STEP, above REMAINDER_BYTES
   */
  shorten(message: Uint8Array, start: number, length: number, register: number): Uint8Array {
    const memory = this.#bytes;
    const end = start + length - REMAINDER_BYTES;
    memory.fill(0, HISTORY, WINDOW);
    for (let at = start; at < end; at += WINDOW_BYTES) {
      const count = Math.min(WINDOW_BYTES, end - at);
      memory.set(message.subarray(at, at + count), WINDOW);
      if (at === start)
        this.#view.setInt32(WINDOW, this.#view.getInt32(WINDOW, true) ^ register, true);
      this.#fold(WINDOW, WINDOW, count);
      memory.copyWithin(HISTORY, HISTORY + count, WINDOW + count);
    }
    // The last bytes take in the earlier ones, and stay: they pass nothing on to each other.
    memory.fill(0, WINDOW, WINDOW + REMAINDER_BYTES);
    memory.set(message.subarray(end, start + length), 0);
    this.#fold(0, WINDOW, REMAINDER_BYTES);
    return memory;
  }
}
