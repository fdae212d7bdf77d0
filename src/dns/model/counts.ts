// Response counters in memory that is shared with the UDP thread. Each metric series has a count
// for each IP family, and the total bytes of queries and of responses.
const SLOTS_PER_SERIES = 4;

export const newCounts = (seriesCount: number): Int32Array =>
  new Int32Array(new SharedArrayBuffer(4 * SLOTS_PER_SERIES * seriesCount));

/** A dual-stack socket shows IPv4 clients as IPv4-mapped addresses. */
export const isIPv6Client = (address: string): boolean =>
  address.includes(":") && !address.startsWith("::ffff:");

export function countAnswer(
  counts: Int32Array,
  seriesIndex: number,
  queryBytes: number,
  responseBytes: number,
  isIPv6: boolean,
): void {
  Atomics.add(counts, SLOTS_PER_SERIES * seriesIndex + (isIPv6 ? 3 : 0), 1);
  Atomics.add(counts, SLOTS_PER_SERIES * seriesIndex + 1, queryBytes);
  Atomics.add(counts, SLOTS_PER_SERIES * seriesIndex + 2, responseBytes);
}

/** Returns what was counted since the last call. */
export function drainCounts(
  counts: Int32Array,
  seriesIndex: number,
): { answers: number; queryBytes: number; responseBytes: number; overIPv6: number } {
  const take = (slot: number) =>
    Atomics.exchange(counts, SLOTS_PER_SERIES * seriesIndex + slot, 0) >>> 0;
  const [overIPv4, overIPv6] = [take(0), take(3)];
  return { answers: overIPv4 + overIPv6, overIPv6, queryBytes: take(1), responseBytes: take(2) };
}
