// What the comparisons of a WebAssembly kernel with its TypeScript twin have in common.

/** The rates of both implementations in one workload. */
export interface Comparison {
  workload: string;
  unit: string;
  wasm: number;
  twin: number;
}

const CALLS_PER_SAMPLE = 8;

/**
 * Calls `work` repeatedly, and returns its operations per second. The fastest sample counts, which
 * leaves out the JIT's warm-up and other load on the machine.
 * @param work returns how many operations it has done
 */
export function bestRate(work: () => number, milliseconds: number): number {
  let best = 0;
  for (const end = performance.now() + milliseconds; performance.now() < end;) {
    const startedAt = performance.now();
    let operations = 0;
    for (let i = 0; i < CALLS_PER_SAMPLE; i++) operations += work();
    if (operations === 0) throw new Error("the kernel did nothing");
    best = Math.max(best, (1000 * operations) / (performance.now() - startedAt));
  }
  return best;
}
