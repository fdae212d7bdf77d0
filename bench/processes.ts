// Reads the memory and CPU usage of processes.
import { readFileSync } from "node:fs";

export interface MemoryUse {
  /** MiB. */
  rss: number;
  pss: number;
}

/** Undefined for a process that has exited since it was listed. */
function rollupOf(pid: number): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code!)) return undefined;
    throw error;
  }
}

/** The total memory of the processes. */
export function memoryOf(pids: readonly number[]): MemoryUse {
  const sum = { rss: 0, pss: 0 };
  for (const pid of pids) {
    const rollup = rollupOf(pid);
    if (rollup === undefined) continue;
    sum.rss += Number(/^Rss:\s+(\d+)/m.exec(rollup)![1]) / 1024;
    sum.pss += Number(/^Pss:\s+(\d+)/m.exec(rollup)![1]) / 1024;
  }
  return sum;
}

/** The sum of their peak RSS, in MiB. */
export function peakMemoryOf(pids: readonly number[]): number {
  return pids.reduce(
    (sum, pid) =>
      sum + Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1024,
    0,
  );
}

/** Their memory once four readings a second apart agree, or after 15 seconds. */
export async function settledMemory(pids: readonly number[]): Promise<MemoryUse> {
  let last = memoryOf(pids);
  for (let i = 0, stable = 0; i < 15 && stable < 3; i++) {
    await Bun.sleep(1000);
    const now = memoryOf(pids);
    stable = Math.abs(now.pss - last.pss) < 1 ? stable + 1 : 0;
    last = now;
  }
  return last;
}

/** Their total CPU time in seconds, with a resolution of 10 ms. */
export function cpuSecondsOf(pids: readonly number[]): number {
  let ticks = 0;
  for (const pid of pids) {
    // utime and stime are fields 14 and 15. The fields after the parenthesized name start at 3.
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
    ticks += Number(fields[11]) + Number(fields[12]);
  }
  return ticks / 100;
}

/** Their CPU time once it grows by less than a tenth of a core, or after ten seconds. */
export async function settledCpuSeconds(pids: readonly number[]): Promise<number> {
  let last = cpuSecondsOf(pids);
  for (let i = 0, isBusy = true; i < 40 && isBusy; i++) {
    await Bun.sleep(250);
    const now = cpuSecondsOf(pids);
    isBusy = now - last > 0.025;
    last = now;
  }
  return last;
}

/** Polls every `pause` milliseconds until `condition` returns a value. */
export async function until<T>(
  failure: string,
  seconds: number,
  condition: () => Promise<T | undefined>,
  pause = 1,
): Promise<T> {
  for (const deadline = performance.now() + seconds * 1000; ; await Bun.sleep(pause)) {
    const result = await condition();
    if (result !== undefined) return result;
    if (performance.now() > deadline) throw new Error(`${failure} within ${seconds} s`);
  }
}
