// Maglev consistent hashing tables, built by the WebAssembly module in wasm/proxy.
import { compileFirstSupported } from "../../platform/wasm-kernel.ts";
import builds from "./gen/kernel.ts";

/** Prime table sizes. About ten slots per backend keep their shares within 10% of each other. */
const sizes = [61, 251, 1021, 4093, 16381, 65521];

/** Returns the table size for this many backends. */
export function tableSize(backends: number): number {
  return sizes.find((s) => s >= backends * 10) ?? sizes.at(-1)!;
}

export const hashes = ["flow-hash", "client-hash"] as const;
export type Hash = (typeof hashes)[number];

/**
 * Returns the size of a Service's table. Resizing remaps most keys. Existing flows stay in place,
 * but not a client's next connection, so a client-hash table starts with room for 25 endpoints.
 */
export const slotCount = (hash: Hash, endpoints: number): number =>
  endpoints === 1 ? 1 : tableSize(hash === "client-hash" ? Math.max(endpoints, 25) : endpoints);

/** The exports of wasm/proxy, which describes their arguments. */
export interface Kernel {
  build(
    ends: number,
    names: number,
    count: number,
    scratch: number,
    table: number,
    size: number,
  ): void;
  pick(key: number, length: number, table: number, size: number): number;
}
/** The first free offset in linear memory. The WebAssembly module reserves the bytes below it. */
export const START = 1024;

export class Maglev {
  /** The number of tables that it has built. */
  tables = 0;
  readonly #memory = new WebAssembly.Memory({ initial: 1 });
  readonly #kernel: Kernel;
  readonly #encoder = new TextEncoder();

  constructor(load: (memory: WebAssembly.Memory) => Kernel = loadKernel) {
    this.#kernel = load(this.#memory);
  }

  /**
   * Returns each slot's backend index, or -1 without backends. The same names in the same order
   * give the same table, and adding or removing one moves few other slots.
   */
  table(names: readonly string[], size = tableSize(names.length)): Int32Array {
    const bytes = names.map((n) => this.#encoder.encode(n));
    const length = bytes.reduce((sum, b) => sum + b.length, 0);
    const table = START;
    const ends = table + size * 4;
    const scratch = ends + names.length * 4;
    const namesAt = scratch + names.length * 8;
    const missing = namesAt + length - this.#memory.buffer.byteLength;
    if (missing > 0) this.#memory.grow(Math.ceil(missing / 65536));
    const u32 = new Uint32Array(this.#memory.buffer);
    const u8 = new Uint8Array(this.#memory.buffer);
    let end = 0;
    bytes.forEach((b, i) => {
      u8.set(b, namesAt + end);
      end += b.length;
      u32[ends / 4 + i] = end;
    });
    this.tables++;
    this.#kernel.build(ends, namesAt, names.length, scratch, table, size);
    return new Int32Array(this.#memory.buffer, table, size).slice();
  }
}

let compiled: WebAssembly.Module | undefined;

export function loadKernel(memory: WebAssembly.Memory): Kernel {
  compiled ??= compileFirstSupported(builds);
  return new WebAssembly.Instance(compiled, { env: { memory } }).exports as unknown as Kernel;
}
