// The receive path, from the socket to the TUN device.

import { sameBlock } from "./blocks";
import { countForwarded, drop } from "./counters";
import { buildWriteIovecs, hasWriteCapacity, resetWrites } from "./device";
import { appendRepeats, coalesce, finishCoalesced } from "./gro";
import { queueIcmpError, resetIcmpErrors } from "./icmp";
import {
  AREA_IN,
  ARENA,
  CONTROL_BYTES,
  CONTROLS,
  FOREIGN_DESTINATION,
  FOREIGN_SOURCE,
  HOP_BYTES,
  IN_BUFFER_BYTES,
  IN_MESSAGES_MAX,
  IOVEC_BYTES,
  MESSAGE_BYTES,
  MESSAGE_CONTROL,
  MESSAGE_CONTROL_LENGTH,
  MESSAGE_FLAGS,
  MESSAGE_IOVEC_COUNT,
  MESSAGE_IOVECS,
  MESSAGE_LENGTH,
  MESSAGE_NAME,
  MESSAGE_NAME_LENGTH,
  MESSAGES,
  NAMES,
  NEXT_HOPS,
  ORIGIN,
  OWN4,
  OWN4_MASK,
  OWN6,
  OWN6_MASK,
  PACKET_BYTES_MAX,
  SEND_IOVECS,
  TRUNCATED,
  TTL_EXCEEDED,
  UNKNOWN_SOURCE,
} from "./layout";
import { decrementTtl, hopsLeft, isV6, packetLength } from "./packet";
import { acquire, lookup4, lookup6, release } from "./routes";

const MSG_TRUNC = 0x20;
const SOL_UDP = 17;
const UDP_GRO = 104;
const AF_INET = 2;

let table: i32 = 0;
// The totals that this batch has forwarded.
let packets: i32 = 0;
let bytes: i32 = 0;

/** Resets the first `count` messages, whose lengths recvmmsg overwrites. */
function clear(count: i32): void {
  const origin = load<u64>(ORIGIN);
  for (let i = 0; i < count; i++) {
    const message = AREA_IN + MESSAGES + i * MESSAGE_BYTES;
    const buffer = AREA_IN + SEND_IOVECS + i * IOVEC_BYTES;
    store<u64>(message, origin + AREA_IN + NAMES + i * HOP_BYTES, MESSAGE_NAME);
    store<u32>(message, HOP_BYTES, MESSAGE_NAME_LENGTH);
    store<u64>(message, origin + buffer, MESSAGE_IOVECS);
    store<u64>(message, 1, MESSAGE_IOVEC_COUNT);
    store<u64>(message, origin + AREA_IN + CONTROLS + i * CONTROL_BYTES, MESSAGE_CONTROL);
    store<u64>(message, CONTROL_BYTES, MESSAGE_CONTROL_LENGTH);
    store<u64>(buffer, origin + AREA_IN + ARENA + i * IN_BUFFER_BYTES);
    store<u64>(buffer, PACKET_BYTES_MAX, 8);
  }
}

/** Makes the memory ready for the first recvmmsg. */
export function beginIn(): void {
  clear(IN_MESSAGES_MAX);
}

/**
 * Checks that the packet's source is in the sending host's subnet. Returns -1, or a drop reason.
 */
function checkSource(at: i32, name: i32): i32 {
  const hop = isV6(at)
    ? lookup6(table, bswap<u64>(load<u64>(at, 8)), bswap<u64>(load<u64>(at, 16)))
    : lookup4(table, bswap<u32>(load<u32>(at, 12)));
  if (hop < 0) return UNKNOWN_SOURCE;
  const host = table + load<u32>(table, NEXT_HOPS) + hop * HOP_BYTES;
  if (load<u16>(host) !== load<u16>(name)) return FOREIGN_SOURCE;
  // Ignore the port, which NAT may have changed.
  const same =
    load<u16>(host) === AF_INET
      ? load<u32>(host, 4) === load<u32>(name, 4)
      : sameBlock(host + 8, name + 8);
  return same ? -1 : FOREIGN_SOURCE;
}

function isForOwnSubnet(at: i32): bool {
  if (!isV6(at)) return (bswap<u32>(load<u32>(at, 16)) & load<u32>(OWN4_MASK)) === load<u32>(OWN4);
  return (
    (bswap<u64>(load<u64>(at, 24)) & load<u64>(OWN6_MASK)) === load<u64>(OWN6) &&
    (bswap<u64>(load<u64>(at, 32)) & load<u64>(OWN6_MASK, 8)) === load<u64>(OWN6, 8)
  );
}

/**
 * Takes a datagram, and those that continue its stream. Returns their number.
 * @param left the bytes from `at` to the end of the message
 */
function takeDatagrams(at: i32, length: i32, left: i32, name: i32): i32 {
  const total = packetLength(at, length);
  let reason = total < 0 ? -1 - total : checkSource(at, name);
  if (reason < 0 && !isForOwnSubnet(at)) reason = FOREIGN_DESTINATION;
  if (!hasWriteCapacity()) reason = TRUNCATED;
  if (reason >= 0) {
    drop(AREA_IN, reason, 1);
    return 1;
  }
  if (hopsLeft(at) <= 1) {
    drop(AREA_IN, TTL_EXCEEDED, 1);
    queueIcmpError(at, total, TTL_EXCEEDED);
    return 1;
  }
  decrementTtl(at);
  const record = coalesce(at, total);
  const mayRepeat = record !== 0 && total === length;
  const count = mayRepeat ? 1 + appendRepeats(record, at, total, left / total - 1) : 1;
  packets += count;
  bytes += count * total;
  return count;
}

/**
 * Processes the result of recvmmsg, and prepares the next call. Returns the number of writes to the
 * TUN device.
 */
export function takeIn(count: i32): i32 {
  table = acquire();
  resetWrites(AREA_IN);
  resetIcmpErrors(AREA_IN);
  packets = 0;
  bytes = 0;
  for (let i = 0; i < count; i++) {
    const message = AREA_IN + MESSAGES + i * MESSAGE_BYTES;
    const name = AREA_IN + NAMES + i * HOP_BYTES;
    const control = AREA_IN + CONTROLS + i * CONTROL_BYTES;
    const length = load<i32>(message, MESSAGE_LENGTH);
    if ((load<u32>(message, MESSAGE_FLAGS) & MSG_TRUNC) !== 0) {
      drop(AREA_IN, TRUNCATED, 1);
      continue;
    }
    // UDP GRO coalesces datagrams of one size. The last may be shorter.
    const isGro =
      load<u64>(message, MESSAGE_CONTROL_LENGTH) > 0 &&
      load<u32>(control, 8) === SOL_UDP &&
      load<u32>(control, 12) === UDP_GRO;
    const size = isGro ? load<i32>(control, 16) : length;
    let at = AREA_IN + ARENA + i * IN_BUFFER_BYTES;
    const end = at + length;
    // An empty message counts as one malformed datagram.
    do at += size * takeDatagrams(at, min(end - at, size), end - at, name);
    while (at < end);
  }
  clear(count);
  release();
  countForwarded(AREA_IN, packets, bytes);
  finishCoalesced();
  return buildWriteIovecs();
}
