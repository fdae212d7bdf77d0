// Stores node data by column in the memory of the WebAssembly scheduling kernel. Each node is a
// row, and each resource has a slot (a column index). wasm/scheduler/layout.ts defines the layout.

import * as L from "../../wasm/scheduler/layout.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { copyBytes } from "../platform/bytes.ts";
import { type Kernel, loadKernel } from "./kernel.ts";

/** The maximum number of pods in one call of the kernel. */
export const MAX_BATCH = 64;

const HEADER_AT = 1024;
const PODS_AT = HEADER_AT + L.HEADER_WORDS * 4 + 16;
const columnsAt = Math.ceil((PODS_AT + MAX_BATCH * L.POD_BYTES) / 64) * 64;
/** A row has the f64 columns, followed by four i32 columns. */
const BYTES_PER_ROW = (2 * L.RESOURCES_MAX + 2) * 8 + 4 * 4;

const fixedSlotResources = ["cpu", "memory", "ephemeral-storage", "pods"];

/**
 * A pod's requests. Resources without a slot are in `slotlessRequests`, and are checked in
 * TypeScript.
 */
export interface Usage {
  readonly slots: readonly (readonly [slot: number, amount: number])[];
  readonly slotlessRequests: readonly (readonly [name: string, amount: number])[];
  readonly nonzeroCpu: number;
  readonly nonzeroMemory: number;
}

export class Columns {
  readonly podsOffset = PODS_AT;
  /** How often the kernel has run, and for how many pods. */
  readonly counts = { calls: 0, pods: 0 };
  readonly #memory = new WebAssembly.Memory({ initial: 1 });
  readonly #kernel: Kernel;
  readonly #slots = new Map(fixedSlotResources.map((name, i) => [name, i]));
  readonly #taintSets = new Map<string, number>([["[]", 0]]);
  readonly #taints: (readonly coreV1.Taint[])[] = [[]];
  readonly #freeRows: number[] = [];
  #capacity = 0;
  #rows = 0;
  #scratchAt = columnsAt;
  #scratch = columnsAt;
  f64 = new Float64Array(this.#memory.buffer);
  i32 = new Int32Array(this.#memory.buffer);
  u8 = new Uint8Array(this.#memory.buffer);

  /**
   * @internal Keeps the types of WebAssembly, which Node.js lacks, out of the declarations of
   *   `kubun/scheduler`.
   */
  constructor(load: (memory: WebAssembly.Memory) => Kernel = loadKernel) {
    this.#kernel = load(this.#memory);
    this.#layOut(64);
  }

  /** The number of rows, including freed ones. */
  get rows(): number {
    return this.#rows;
  }
  get resources(): readonly string[] {
    return [...this.#slots.keys()];
  }
  /**
   * The distinct lists of node taints seen so far, indexed by taint set ID. ID 0 is the empty list.
   */
  get taintSets(): readonly (readonly coreV1.Taint[])[] {
    return this.#taints;
  }

  /** Returns a resource's slot, allocating it on first use. Undefined if all slots are taken. */
  slot(name: string): number | undefined {
    const found = this.#slots.get(name);
    if (found !== undefined || this.#slots.size === L.RESOURCES_MAX) return found;
    const slot = this.#slots.size;
    this.#slots.set(name, slot);
    this.i32[HEADER_AT / 4 + L.HEADER_RESOURCES] = slot + 1;
    return slot;
  }

  addRow(): number {
    const free = this.#freeRows.pop();
    if (free !== undefined) return free;
    if (this.#rows === this.#capacity) this.#layOut(this.#capacity * 2);
    const row = this.#rows++;
    this.i32[HEADER_AT / 4 + L.HEADER_ROWS] = Math.ceil(this.#rows / 4) * 4;
    return row;
  }

  removeRow(row: number): void {
    for (let r = 0; r < L.RESOURCES_MAX; r++) {
      this.f64[this.#cell(L.HEADER_ALLOC, r, row)] = 0;
      this.f64[this.#cell(L.HEADER_USED, r, row)] = 0;
    }
    for (let r = 0; r < 2; r++) this.f64[this.#cell(L.HEADER_NONZERO, r, row)] = 0;
    this.setNode(row, new Map(), 0, []);
    this.#freeRows.push(row);
  }

  /** `allocatable` is indexed by slot, and `flags` is a set of FLAG_* bits. */
  setNode(
    row: number,
    allocatable: ReadonlyMap<number, number>,
    flags: number,
    taints: readonly coreV1.Taint[],
  ): void {
    for (let r = 0; r < this.#slots.size; r++)
      this.f64[this.#cell(L.HEADER_ALLOC, r, row)] = allocatable.get(r) ?? 0;
    this.i32[this.#word(L.HEADER_FLAGS) / 4 + row] = flags;
    this.i32[this.#word(L.HEADER_TAINTS) / 4 + row] = this.#taintSet(taints);
  }

  /** Adds a pod's requests to a row (1), or subtracts them (-1). */
  addUsage(row: number, usage: Usage, sign: 1 | -1): void {
    for (const [slot, amount] of usage.slots)
      this.f64[this.#cell(L.HEADER_USED, slot, row)]! += sign * amount;
    this.f64[this.#cell(L.HEADER_NONZERO, 0, row)]! += sign * usage.nonzeroCpu;
    this.f64[this.#cell(L.HEADER_NONZERO, 1, row)]! += sign * usage.nonzeroMemory;
  }

  allocatable(row: number, slot: number): number {
    return this.f64[this.#cell(L.HEADER_ALLOC, slot, row)]!;
  }
  used(row: number, slot: number): number {
    return this.f64[this.#cell(L.HEADER_USED, slot, row)]!;
  }
  /**
   * Like `used`, but with scoring's default requests for containers that have none. Slot 0 is CPU,
   * and 1 is memory.
   */
  nonzeroRequested(row: number, slot: number): number {
    return this.f64[this.#cell(L.HEADER_NONZERO, slot, row)]!;
  }
  /** The row's filter result from the last run: VERDICT_* and resource bits. */
  verdict(row: number): number {
    return this.i32[this.#word(L.HEADER_VERDICT) / 4 + row]!;
  }
  score(row: number): number {
    return this.i32[this.#word(L.HEADER_SCORE) / 4 + row]!;
  }

  /** Frees everything that `allocate` returned. */
  beginBatch(): void {
    this.#scratch = this.#scratchAt;
    this.i32.fill(0, PODS_AT / 4, (PODS_AT + MAX_BATCH * L.POD_BYTES) / 4);
  }

  /**
   * Allocates zeroed bytes for the current batch, and returns their offset. May replace the typed
   * array views.
   */
  allocate(bytes: number): number {
    const at = this.#scratch;
    this.#scratch += Math.ceil(bytes / 16) * 16;
    this.#growMemoryTo(this.#scratch);
    this.u8.fill(0, at, this.#scratch);
    return at;
  }

  /** Runs the kernel over the first `count` pods. */
  run(count: number, commit: boolean): void {
    this.counts.calls++;
    this.counts.pods += count;
    this.#kernel(HEADER_AT, PODS_AT, count, commit);
  }

  #word(header: number): number {
    return this.i32[HEADER_AT / 4 + header]!;
  }
  #cell(header: number, column: number, row: number): number {
    return this.#word(header) / 8 + column * this.#capacity + row;
  }

  #taintSet(taints: readonly coreV1.Taint[]): number {
    const key = JSON.stringify(taints.map((t) => [t.key, t.value ?? "", t.effect]));
    let id = this.#taintSets.get(key);
    if (id === undefined) {
      id = this.#taints.length;
      this.#taintSets.set(key, id);
      this.#taints.push(taints);
    }
    return id;
  }

  #growMemoryTo(bytes: number): void {
    const missing = bytes - this.#memory.buffer.byteLength;
    if (missing > 0) {
      this.#memory.grow(Math.ceil(missing / 65536));
      this.f64 = new Float64Array(this.#memory.buffer);
      this.i32 = new Int32Array(this.#memory.buffer);
      this.u8 = new Uint8Array(this.#memory.buffer);
    }
  }

  /** Resizes every column to `capacity` rows, and copies the existing data to the new offsets. */
  #layOut(capacity: number): void {
    const oldCapacity = this.#capacity;
    const oldHeader = oldCapacity === 0 ? [] : Array.from({ length: 10 }, (_, i) => this.#word(i));
    const copy =
      oldCapacity === 0
        ? undefined
        : copyBytes(this.u8, columnsAt, columnsAt + oldCapacity * BYTES_PER_ROW);
    this.#capacity = capacity;
    this.#scratchAt = columnsAt + capacity * BYTES_PER_ROW;
    this.#scratch = this.#scratchAt;
    this.#growMemoryTo(this.#scratchAt);
    this.u8.fill(0, columnsAt, this.#scratchAt);

    let next = columnsAt;
    const reserveBytes = (bytes: number) => {
      const at = next;
      next += bytes;
      return at;
    };
    const stride = capacity * 8;
    const header = [
      Math.ceil(this.#rows / 4) * 4,
      this.#slots.size,
      stride,
      reserveBytes(stride * L.RESOURCES_MAX),
      reserveBytes(stride * L.RESOURCES_MAX),
      reserveBytes(stride * 2),
      reserveBytes(capacity * 4),
      reserveBytes(capacity * 4),
      reserveBytes(capacity * 4),
      reserveBytes(capacity * 4),
    ];
    this.i32.set(header, HEADER_AT / 4);
    if (!copy) return;
    const move = (index: number, columns: number, width: number) => {
      for (let c = 0; c < columns; c++) {
        const from = oldHeader[index]! - columnsAt + c * oldCapacity * width;
        this.u8.set(
          copy.subarray(from, from + oldCapacity * width),
          header[index]! + c * capacity * width,
        );
      }
    };
    move(L.HEADER_ALLOC, L.RESOURCES_MAX, 8);
    move(L.HEADER_USED, L.RESOURCES_MAX, 8);
    move(L.HEADER_NONZERO, 2, 8);
    move(L.HEADER_FLAGS, 1, 4);
    move(L.HEADER_TAINTS, 1, 4);
  }
}
