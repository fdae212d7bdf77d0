// Longest-prefix route lookup. src/flannel/udp/routes.ts flattens the CIDRs into disjoint ranges,
// so this is a binary search.
import {
  BUCKETS4,
  FIRST4,
  HOPS4,
  HOPS6,
  ROUTES4,
  ROUTES6,
  SHIFT4,
  SPAN4,
  STARTS4,
  STARTS6,
  TABLE,
  USING,
} from "./layout";

/** Marks the active table as in use, so that the backend does not overwrite it. */
export function acquire(): i32 {
  let table: i32;
  do {
    table = atomic.load<i32>(TABLE);
    atomic.store<i32>(USING, table);
  } while (atomic.load<i32>(TABLE) !== table);
  return table;
}

export function release(): void {
  atomic.store<i32>(USING, 0);
}

/** Returns the next hop for an IPv4 address, or -1. */
export function lookup4(table: i32, address: u32): i32 {
  const offset: u32 = address - load<u32>(table, FIRST4);
  if (offset > load<u32>(table, SPAN4)) return -1;
  const bucket = load<i32>(
    table + load<i32>(table, BUCKETS4) + ((offset >>> load<u32>(table, SHIFT4)) << 2),
  );
  if (bucket >= -1) return bucket;
  const starts = table + load<i32>(table, STARTS4);
  let low: u32 = -2 - bucket;
  let high = load<u32>(table, ROUTES4) - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (load<u32>(starts + (middle << 2)) <= address) low = middle;
    else high = middle - 1;
  }
  return load<i32>(table + load<i32>(table, HOPS4) + (low << 2));
}

/** Returns the next hop for an IPv6 address, or -1. */
export function lookup6(table: i32, upper: u64, lower: u64): i32 {
  const starts = table + load<u32>(table, STARTS6);
  let low: u32 = 0;
  let high = load<u32>(table, ROUTES6) - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    const at = starts + (middle << 4);
    const first = load<u64>(at);
    if (first < upper || (first === upper && load<u64>(at, 8) <= lower)) low = middle;
    else high = middle - 1;
  }
  return load<i32>(table + load<u32>(table, HOPS6) + (low << 2));
}
