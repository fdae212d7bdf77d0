// Packet accessors shared by the inbound and outbound paths.
import { sum, sumOf20Bytes } from "./checksum";
import { CHECKSUM, MALFORMED } from "./layout";

export const TCP: u32 = 6;
export const UDP: u32 = 17;

export function isV6(at: i32): bool {
  return load<u8>(at) >> 4 === 6;
}

/** Reads a number in network byte order. WebAssembly has no instruction that swaps bytes. */
export function uint16At(at: i32, offset: i32): i32 {
  return ((<i32>load<u8>(at + offset)) << 8) | load<u8>(at + offset, 1);
}

/** Validates the IP header, and returns the packet's length, or -1 - reason if it is invalid. */
export function packetLength(at: i32, length: i32): i32 {
  if (length < 20) return -1 - MALFORMED;
  const first = <i32>load<u8>(at);
  if (first === 0x45) {
    const total = uint16At(at, 2);
    if (<u32>(total - 20) > <u32>(length - 20)) return -1 - MALFORMED;
    if (sumOf20Bytes(at) !== 0xffff) return -1 - CHECKSUM;
    return total;
  }
  if (first >> 4 === 6) {
    const total = 40 + uint16At(at, 4);
    return length < 40 || total > length ? -1 - MALFORMED : total;
  }
  const header = (first & 15) << 2;
  const total = uint16At(at, 2);
  if (first >> 4 !== 4 || header < 20 || total < header || total > length) return -1 - MALFORMED;
  return sum(at, header) === 0xffff ? total : -1 - CHECKSUM;
}

/** The TTL or hop limit. */
export function hopsLeft(at: i32): i32 {
  return isV6(at) ? load<u8>(at, 7) : load<u8>(at, 8);
}

export function decrementTtl(at: i32): void {
  if (isV6(at)) {
    store<u8>(at, load<u8>(at, 7) - 1, 7);
    return;
  }
  decrementTtl4(at);
}

export function decrementTtl4(at: i32): void {
  store<u8>(at, load<u8>(at, 8) - 1, 8);
  // The sum of the other words went down by one (RFC 1624).
  const check = <u32>load<u16>(at, 10) + 1;
  store<u16>(at, check >= 0xffff ? check + 1 : check, 10);
}
