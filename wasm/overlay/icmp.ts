// Builds ICMP errors for undeliverable packets. They are written to the TUN device, and Linux
// routes them to the source.
import { copyBlock } from "./blocks";
import { fold, sum } from "./checksum";
import { write } from "./device";
import {
  DEVICE4,
  DEVICE6,
  ICMP_ERROR_BYTES,
  ICMP_ERRORS,
  ICMP_ERRORS_MAX,
  MTU,
  TOO_BIG,
  TTL_EXCEEDED,
} from "./layout";
import { isV6 } from "./packet";

let area: i32 = 0;
let icmpErrorCount: i32 = 0;

export function resetIcmpErrors(start: i32): void {
  area = start;
  icmpErrorCount = 0;
}

/**
 * No error is sent for multicast, invalid sources, other ICMP errors or non-first fragments (RFC
 * 1812, 4.3.2.7).
 */
function maySendIcmp4(at: i32, length: i32): bool {
  const source = bswap<u32>(load<u32>(at, 12));
  if (source >>> 24 === 0 || source >>> 24 === 127 || source >= 0xe0000000) return false;
  if (bswap<u32>(load<u32>(at, 16)) >= 0xe0000000 || (load<u16>(at, 6) & 0xff1f) !== 0)
    return false;
  if (load<u8>(at, 9) !== 1) return true;
  const header: i32 = (load<u8>(at) & 15) << 2;
  const type = load<u8>(at + header);
  return header < length && (type === 0 || type === 8 || type >= 13);
}

/** The same for IPv6 (RFC 4443, 2.4). */
function maySendIcmp6(at: i32, length: i32): bool {
  if (load<u8>(at, 8) === 0xff || load<u8>(at, 24) === 0xff) return false;
  if ((load<u64>(at, 8) | load<u64>(at, 16)) === 0) return false;
  return load<u8>(at, 6) !== 58 || (length > 40 && load<u8>(at, 40) >= 128);
}

function buildIcmp4(to: i32, at: i32, length: i32, reason: i32): i32 {
  const quoted = min(length, 576 - 28);
  store<u64>(to, 0x0000_0000_0000_0045);
  store<u16>(to, bswap<u16>(<u16>(28 + quoted)), 2);
  // TTL 64, ICMP
  store<u32>(to, 0x0140, 8);
  store<u32>(to, bswap<u32>(load<u32>(DEVICE4)), 12);
  store<u32>(to, load<u32>(at, 12), 16);
  store<u16>(to, <u16>~sum(to, 20), 10);
  store<u64>(to, reason === TTL_EXCEEDED ? 11 : reason === TOO_BIG ? 0x0403 : 3, 20);
  if (reason === TOO_BIG) store<u16>(to, bswap<u16>(<u16>load<u32>(MTU)), 26);
  memory.copy(to + 28, at, quoted);
  store<u16>(to, <u16>~sum(to + 20, 8 + quoted), 22);
  return 28 + quoted;
}

function buildIcmp6(to: i32, at: i32, length: i32, reason: i32): i32 {
  const quoted = min(length, 1280 - 48);
  store<u32>(to, 0x60);
  store<u16>(to, bswap<u16>(<u16>(8 + quoted)), 4);
  // ICMPv6, hop limit 64
  store<u16>(to, 0x403a, 6);
  copyBlock(to + 8, DEVICE6);
  copyBlock(to + 24, at + 8);
  store<u64>(to, reason === TTL_EXCEEDED ? 3 : reason === TOO_BIG ? 2 : 1, 40);
  if (reason === TOO_BIG) store<u32>(to, bswap<u32>(load<u32>(MTU)), 44);
  memory.copy(to + 48, at, quoted);
  const pseudo = <u64>sum(to + 8, 32) + bswap<u16>(<u16>(8 + quoted)) + 0x3a00;
  store<u16>(to, <u16>~fold(pseudo + sum(to + 40, 8 + quoted)), 42);
  return 48 + quoted;
}

/** Reports a dropped packet to its source. A batch produces at most ICMP_ERRORS_MAX errors. */
export function queueIcmpError(at: i32, length: i32, reason: i32): void {
  if (icmpErrorCount === ICMP_ERRORS_MAX) return;
  const to = area + ICMP_ERRORS + icmpErrorCount * ICMP_ERROR_BYTES;
  let size: i32;
  if (isV6(at)) {
    if ((load<u64>(DEVICE6) | load<u64>(DEVICE6, 8)) === 0 || !maySendIcmp6(at, length)) return;
    size = buildIcmp6(to, at, length, reason);
  } else {
    if (load<u32>(DEVICE4) === 0 || !maySendIcmp4(at, length)) return;
    size = buildIcmp4(to, at, length, reason);
  }
  icmpErrorCount++;
  write(to, size);
}
