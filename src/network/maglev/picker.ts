// Picks backends from tables that stay in the memory of the WebAssembly module in wasm/proxy.
import { type Kernel, loadKernel, START } from "./maglev.ts";

/** The longest key, in bytes. */
const MAX_KEY = 32;
const FIRST_TABLE = START + MAX_KEY;
const PAGE = 65_536;
/** The bytes of tables after which all are dropped, and loaded again when they are next used. */
const MAX_BYTES = 8 << 20;

/** A table with a backend's index in each slot. Only the Picker changes its fields. */
export class PickerTable {
  readonly build: () => Int32Array;
  epoch = -1;
  offset = 0;
  size = 0;

  /** @param build called when the table is first used, so that an idle Service costs nothing */
  constructor(build: () => Int32Array) {
    this.build = build;
  }
}

export class Picker {
  /** The number of backends that it has picked. */
  picks = 0;
  readonly #memory = new WebAssembly.Memory({ initial: 1 });
  readonly #kernel: Kernel;
  #bytes = new Uint8Array(this.#memory.buffer);
  #epoch = 0;
  #free = FIRST_TABLE;

  constructor(load: (memory: WebAssembly.Memory) => Kernel = loadKernel) {
    this.#kernel = load(this.#memory);
  }

  /**
   * Returns the index of the backend for a key. The same key and table give the same backend.
   * @param length how many bytes of `key` count, at most 32
   */
  pick(table: PickerTable, key: Uint8Array, length: number): number {
    if (table.epoch !== this.#epoch) this.#load(table);
    for (let i = 0; i < length; i++) this.#bytes[START + i] = key[i]!;
    this.picks++;
    return this.#kernel.pick(START, length, table.offset, table.size);
  }

  #load(table: PickerTable): void {
    const slots = table.build();
    if (this.#free + slots.byteLength > MAX_BYTES) {
      this.#epoch++;
      this.#free = FIRST_TABLE;
    }
    const missing = this.#free + slots.byteLength - this.#bytes.length;
    if (missing > 0) {
      this.#memory.grow(Math.ceil(missing / PAGE));
      this.#bytes = new Uint8Array(this.#memory.buffer);
    }
    new Int32Array(this.#memory.buffer, this.#free).set(slots);
    table.epoch = this.#epoch;
    table.offset = this.#free;
    table.size = slots.length;
    this.#free += slots.byteLength;
  }
}
