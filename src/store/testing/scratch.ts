// A scratch file in memory, whose operations fail in the ways of a bad disk.
import type { Random } from "../raft/sim/random.ts";
import type { ScratchFile } from "../scratch/space.ts";

export const writeFaults = ["full", "failed write", "short write", "lost write"] as const;
export const readFaults = ["failed read", "short read", "early end", "flipped bit"] as const;
export type ScratchFault = (typeof writeFaults)[number] | (typeof readFaults)[number];

export class FaultyFile implements ScratchFile {
  bytes = new Uint8Array(0);
  /** Asked for each chance of a fault. */
  hasFault: (fault: ScratchFault) => boolean = () => false;
  isClosed = false;
  /** Awaited by each call on the pool. */
  delay: () => Promise<void> | void = () => {};
  blockingCalls = 0;

  /** Each operation has each of its faults with this probability. */
  failRandomly(random: Random, probability: number): this {
    this.hasFault = () => random.chance(probability);
    return this;
  }

  read(into: Uint8Array, position: number): number {
    this.blockingCalls++;
    if (this.isClosed || this.hasFault("failed read")) throw new Error("EIO");
    if (this.hasFault("early end")) return 0;
    const length = this.hasFault("short read") ? Math.ceil(into.length / 2) : into.length;
    const found = this.bytes.subarray(position, position + length);
    into.set(found);
    if (this.hasFault("flipped bit")) into[0]! ^= 1;
    return found.length;
  }

  write(bytes: Uint8Array, position: number): number {
    this.blockingCalls++;
    if (this.hasFault("lost write")) return bytes.length;
    const length = this.hasFault("short write") ? Math.ceil(bytes.length / 2) : bytes.length;
    this.bytes.set(bytes.subarray(0, length), position);
    if (this.isClosed || this.hasFault("failed write")) throw new Error("EIO");
    return length;
  }

  resize(size: number): void {
    this.blockingCalls++;
    if (size > this.bytes.length && this.hasFault("full")) throw new Error("ENOSPC");
    const bytes = new Uint8Array(size);
    bytes.set(this.bytes.subarray(0, size));
    this.bytes = bytes;
  }

  async readOnPool(into: Uint8Array, position: number): Promise<number> {
    await this.delay();
    return this.#onPool(() => this.read(into, position));
  }

  async writeOnPool(bytes: Uint8Array, position: number): Promise<number> {
    await this.delay();
    return this.#onPool(() => this.write(bytes, position));
  }

  async resizeOnPool(size: number): Promise<void> {
    await this.delay();
    this.#onPool(() => this.resize(size));
  }

  #onPool<T>(call: () => T): T {
    this.blockingCalls--;
    return call();
  }

  close(): void {
    this.isClosed = true;
  }
}
