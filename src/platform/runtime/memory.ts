import { readFileSync } from "node:fs";
import { runtime } from "./runtime.ts";

/** Frees what nothing refers to any more, and waits for it. */
export const collectGarbage = (): void => runtime.gc(true);

/** Bytes of this process, with each shared page divided among its users. Undefined where the system does not report it. */
export function proportionalSetSize(): number | undefined {
  try {
    return 1024 * Number(/^Pss:\s+(\d+)/m.exec(readFileSync("/proc/self/smaps_rollup", "latin1"))![1]);
  } catch {
    return undefined;
  }
}

const MIB = 2 ** 20;
/** Milliseconds between two looks, and how many in a row have to find the process quiet. */
const PERIOD = 5000;
const FIRST_PERIOD = 1000;
const QUIET_LOOKS = 2;
/** Share of a processor up to which a process is quiet: leases and probes go on. */
const QUIET_SHARE = 0.05;
/** Growth that is worth compiling code anew. */
const WORTH = 16 * MIB;
/** Above this, code is a small part, and a collection holds up a store's heartbeats. */
const LARGEST = 512 * MIB;

/** Says at each look whether the time has come to give memory back. */
export class IdleMemory {
  #quiet = 0;
  /** The least that the process has had since it last did. */
  #least = 0;

  /** @param share of a processor, since the last look */
  isDue(share: number, resident: number): boolean {
    this.#quiet = share <= QUIET_SHARE ? this.#quiet + 1 : 0;
    this.#least = Math.min(this.#least, resident);
    if (this.#quiet < QUIET_LOOKS || resident < this.#least + WORTH || resident > LARGEST) return false;
    [this.#quiet, this.#least] = [0, resident];
    return true;
  }
}

/** The engine keeps the code that it has compiled for a start or a burst of work, an eighth of a small cluster's memory, for ever. */
export function shrinkWhenIdle(): void {
  const memory = new IdleMemory();
  let before = process.cpuUsage();
  // What the start has compiled goes sooner.
  let period = FIRST_PERIOD;
  const look = () => {
    const { user, system } = process.cpuUsage(before);
    before = process.cpuUsage();
    if (memory.isDue((user + system) / 1000 / period, process.memoryUsage.rss())) {
      // Deprecated, and nothing else drops code: a Bun that lacks it keeps the memory.
      runtime.shrink?.();
      period = PERIOD;
    }
    setTimeout(look, period).unref();
  };
  setTimeout(look, period).unref();
}
