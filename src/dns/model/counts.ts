// Response counters in memory that is shared with the UDP thread. Each kind of response has a count, and the total bytes of queries and of
// responses.
const SLOTS = 3;

export const newCounts = (kinds: number): Int32Array => new Int32Array(new SharedArrayBuffer(4 * SLOTS * kinds));

export function countAnswer(counts: Int32Array, kind: number, queryBytes: number, responseBytes: number): void {
  Atomics.add(counts, SLOTS * kind, 1);
  Atomics.add(counts, SLOTS * kind + 1, queryBytes);
  Atomics.add(counts, SLOTS * kind + 2, responseBytes);
}

/** Returns what was counted since the last call. */
export function takeCounts(counts: Int32Array, kind: number): { answers: number; queryBytes: number; responseBytes: number } {
  const take = (slot: number) => Atomics.exchange(counts, SLOTS * kind + slot, 0) >>> 0;
  return { answers: take(0), queryBytes: take(1), responseBytes: take(2) };
}
