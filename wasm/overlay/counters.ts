// The packet, byte and drop counters of each direction, which the backend exports as metrics.
import { AREA_OUT, BYTES, COUNTERS, COUNTERS_BYTES, DROPPED, PACKETS } from "./layout";

function add(area: i32, counter: i32, by: u64): void {
  const at = COUNTERS + (area === AREA_OUT ? 0 : COUNTERS_BYTES) + (counter << 3);
  store<u64>(at, load<u64>(at) + by);
}

export function countForwarded(area: i32, packets: i32, bytes: i32): void {
  add(area, PACKETS, packets);
  add(area, BYTES, bytes);
}

export function drop(area: i32, reason: i32, packets: i32): void {
  add(area, DROPPED + reason, packets);
}
