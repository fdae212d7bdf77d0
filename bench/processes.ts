// What benchmarks read of the servers that they measure.
import { readFileSync } from "node:fs";

export interface MemoryUse {
  /** MiB. */
  rss: number;
  pss: number;
}

/** What processes hold together. */
export function memoryOf(pids: readonly number[]): MemoryUse {
  const sum = { rss: 0, pss: 0 };
  for (const pid of pids) {
    const rollup = readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
    sum.rss += Number(/^Rss:\s+(\d+)/m.exec(rollup)![1]) / 1024;
    sum.pss += Number(/^Pss:\s+(\d+)/m.exec(rollup)![1]) / 1024;
  }
  return sum;
}

/** The sum of the most that each has had resident, in MiB. */
export function peakMemoryOf(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1024, 0);
}

/** What they hold once four readings, a second apart, are alike; after fifteen at the latest. */
export async function settledMemory(pids: readonly number[]): Promise<MemoryUse> {
  let last = memoryOf(pids);
  for (let i = 0, alike = 0; i < 15 && alike < 3; i++) {
    await Bun.sleep(1000);
    const now = memoryOf(pids);
    alike = Math.abs(now.pss - last.pss) < 1 ? alike + 1 : 0;
    last = now;
  }
  return last;
}

/** Seconds of CPU time that they have taken, in ticks of 10 ms. */
export function cpuSecondsOf(pids: readonly number[]): number {
  let ticks = 0;
  for (const pid of pids) {
    // Behind the name, which is in parentheses: state is the third field, user and system time the 14th and 15th.
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
    ticks += Number(fields[11]) + Number(fields[12]);
  }
  return ticks / 100;
}

/** Polls until an answer comes, every `pause` milliseconds. */
export async function until<T>(what: string, seconds: number, ask: () => Promise<T | undefined>, pause = 1): Promise<T> {
  for (const deadline = performance.now() + seconds * 1000; ; await Bun.sleep(pause)) {
    const answer = await ask();
    if (answer !== undefined) return answer;
    if (performance.now() > deadline) throw new Error(`${what} within ${seconds} s`);
  }
}
