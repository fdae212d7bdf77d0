import { readFileSync } from "node:fs";
import { runtime } from "./runtime.ts";

const MIB = 2 ** 20;
/** A synchronous collection stops the thread for about a millisecond for each MiB of objects. */
const MAX_COLLECTED_HEAP = 128 * MIB;

const isHeapSmall = (): boolean => process.memoryUsage().heapUsed <= MAX_COLLECTED_HEAP;

/**
 * Runs a full, synchronous garbage collection if the heap is small. A large one is left to the
 * engine, which collects it concurrently.
 */
export function collectSmallHeap(): void {
  if (isHeapSmall()) runtime.collectGarbage();
}

/** Milliseconds for which a PSS is reused. The kernel walks all page tables to compute it. */
const PSS_MAX_AGE = 1000;
/** Above this RSS, that walk is a long turn, and shared pages are a small part of the memory. */
const MAX_PSS_RSS = 1024 * MIB;
let lastPss: { readAt: number; bytes: number | undefined } | undefined;

/**
 * This process's PSS in bytes. Undefined for a large process, or if the system does not report it.
 * @param resident its RSS in bytes
 */
export function proportionalSetSize(resident: number): number | undefined {
  if (resident > MAX_PSS_RSS) return undefined;
  const now = performance.now();
  if (!lastPss || now - lastPss.readAt > PSS_MAX_AGE) lastPss = { readAt: now, bytes: readPss() };
  return lastPss.bytes;
}

function readPss(): number | undefined {
  try {
    return (
      1024 * Number(/^Pss:\s+(\d+)/m.exec(readFileSync("/proc/self/smaps_rollup", "latin1"))![1])
    );
  } catch {
    return undefined;
  }
}

/** The sampling interval in milliseconds, and how many consecutive samples must be idle. */
const PERIOD = 5000;
const FIRST_PERIOD = 1000;
const IDLE_SAMPLES = 2;
/** The milliseconds after which a cluster's own pods have started. */
const SETTLE_TIME = 10_000;
/** The CPU share up to which a process is idle. It allows for lease renewals and probes. */
const IDLE_CPU_SHARE = 0.05;
/**
 * The minimum RSS growth that triggers a release. A release drops JIT code, and smaller savings are
 * not worth recompiling it.
 */
const MIN_GROWTH = 16 * MIB;
/**
 * No memory is released above this RSS: JIT code is then a small share, and a full garbage
 * collection would delay etcd's heartbeats.
 */
const MAX_RSS = 512 * MIB;

/** Decides, for each sample, whether to release memory. */
export class MemoryReleasePolicy {
  #idleSamples = 0;
  /** The lowest RSS since the last release. */
  #minRss = 0;

  /** @param share the CPU share since the last sample */
  shouldRelease(share: number, resident: number): boolean {
    this.#idleSamples = share <= IDLE_CPU_SHARE ? this.#idleSamples + 1 : 0;
    this.#minRss = Math.min(this.#minRss, resident);
    if (
      this.#idleSamples < IDLE_SAMPLES ||
      resident < this.#minRss + MIN_GROWTH ||
      resident > MAX_RSS
    )
      return false;
    [this.#idleSamples, this.#minRss] = [0, resident];
    return true;
  }
}

/**
 * Drops JIT-compiled code when idle. The engine would keep it forever, and it is an eighth of a
 * small cluster's memory.
 */
export function shrinkWhenIdle(): void {
  let memory = new MemoryReleasePolicy();
  let before = process.cpuUsage();
  // Sample more often until a policy's first release, so that the JIT code from startup is dropped
  // sooner.
  let period = FIRST_PERIOD;
  let hasSettled = false;
  const sample = () => {
    const { user, system } = process.cpuUsage(before);
    before = process.cpuUsage();
    if (memory.shouldRelease((user + system) / 1000 / period, process.memoryUsage.rss())) {
      if (isHeapSmall()) runtime.releaseMemory();
      period = PERIOD;
    }
    // The first release may come before the cluster's own pods, so a new policy releases once more.
    if (!hasSettled && performance.now() >= SETTLE_TIME) {
      hasSettled = true;
      memory = new MemoryReleasePolicy();
      period = FIRST_PERIOD;
    }
    setTimeout(sample, period).unref();
  };
  setTimeout(sample, period).unref();
}
