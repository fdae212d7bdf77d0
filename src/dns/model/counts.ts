// Response counters in memory that is shared with the UDP thread. Each kind of response has a count for each IP family,
// and the total bytes of queries and of responses.
const SLOTS = 4;

export const newCounts = (kinds: number): Int32Array => new Int32Array(new SharedArrayBuffer(4 * SLOTS * kinds));

/** A dual-stack socket shows IPv4 clients as IPv4-mapped addresses. */
export const isIPv6Client = (address: string): boolean => address.includes(":") && !address.startsWith("::ffff:");

export function countAnswer(counts: Int32Array, kind: number, queryBytes: number, responseBytes: number, isIPv6: boolean): void {
  Atomics.add(counts, SLOTS * kind + (isIPv6 ? 3 : 0), 1);
  Atomics.add(counts, SLOTS * kind + 1, queryBytes);
  Atomics.add(counts, SLOTS * kind + 2, responseBytes);
}

/** Returns what was counted since the last call. */
export function takeCounts(
  counts: Int32Array,
  kind: number,
): { answers: number; queryBytes: number; responseBytes: number; overIPv6: number } {
  const take = (slot: number) => Atomics.exchange(counts, SLOTS * kind + slot, 0) >>> 0;
  const [overIPv4, overIPv6] = [take(0), take(3)];
  return { answers: overIPv4 + overIPv6, overIPv6, queryBytes: take(1), responseBytes: take(2) };
}
