// The Internet checksum (RFC 1071). Words are summed in memory order, which needs no byte swaps. An
// odd last byte is padded with zero.
//
// The native build's compiler stores every assigned local to the stack, so the sums are long
// expressions of inlined functions.

const IPV4_HEADER_BYTES = 20;

/** Folds the carries into 16 bits. Adding a number to itself rotated sums its halves, with carry. */
export function fold(total: u64): u32 {
  const half = <u32>((total + rotr<u64>(total, 32)) >> 32);
  return (half + rotr<u32>(half, 16)) >> 16;
}

/** The sum of lanes. No packet is long enough for one to overflow. */
function total(lanes: v128): u64 {
  const both = i64x2.add(i64x2.extend_low_i32x4_u(lanes), i64x2.extend_high_i32x4_u(lanes));
  return i64x2.extract_lane(both, 0) + i64x2.extract_lane(both, 1);
}

/** Adds eight 16-bit words pairwise into four lanes. */
function pairs(words: v128): v128 {
  return i32x4.extadd_pairwise_i16x8_u(words);
}

function lanesOf32Bytes(at: i32): v128 {
  return i32x4.add(pairs(v128.load(at)), pairs(v128.load(at, 16)));
}

function lanesOf64Bytes(at: i32): v128 {
  return i32x4.add(lanesOf32Bytes(at), lanesOf32Bytes(at + 32));
}

function lanesOf128Bytes(at: i32): v128 {
  return i32x4.add(lanesOf64Bytes(at), lanesOf64Bytes(at + 64));
}

function sumOf8Bytes(at: i32): u64 {
  return <u64>load<u32>(at) + <u64>load<u32>(at, 4);
}

/** Adds up the whole blocks of 16 bytes in a range. */
function sumOfBlocks(at: i32, length: i32): u64 {
  let lanes = i32x4.splat(0);
  const end = at + (length & ~255);
  for (; at < end; at += 256)
    lanes = i32x4.add(lanes, i32x4.add(lanesOf128Bytes(at), lanesOf128Bytes(at + 128)));
  if (length & 128) lanes = i32x4.add(lanes, lanesOf128Bytes(end));
  if (length & 64) lanes = i32x4.add(lanes, lanesOf64Bytes(end + (length & 128)));
  if (length & 32) lanes = i32x4.add(lanes, lanesOf32Bytes(end + (length & 192)));
  if (length & 16) lanes = i32x4.add(lanes, pairs(v128.load(end + (length & 224))));
  return total(lanes);
}

/** Adds up the words of a range. */
export function sum(at: i32, length: i32): u32 {
  if (length === IPV4_HEADER_BYTES)
    return fold(sumOf8Bytes(at) + sumOf8Bytes(at + 8) + <u64>load<u32>(at, 16));
  let added: u64 = 0;
  if (ASC_FEATURE_SIMD && length >= 32) {
    added = sumOfBlocks(at, length);
    at += length & ~15;
    length &= 15;
  }
  for (; length >= 8; length -= 8) {
    added += sumOf8Bytes(at);
    at += 8;
  }
  if (length & 4) added += load<u32>(at);
  if (length & 2) added += load<u16>(at + (length & 4));
  if (length & 1) added += load<u8>(at + (length & 6));
  return fold(added);
}

/** Copies and sums a range in one pass, which is as fast as either alone. */
export function copySum(to: i32, at: i32, length: i32): u32 {
  let added: u64 = 0;
  if (ASC_FEATURE_SIMD) {
    let lanes = i32x4.splat(0);
    let others = i32x4.splat(0);
    for (const end = at + (length & ~63); at < end; at += 64) {
      const a = v128.load(at);
      const b = v128.load(at, 16);
      const c = v128.load(at, 32);
      const d = v128.load(at, 48);
      v128.store(to, a);
      v128.store(to, b, 16);
      v128.store(to, c, 32);
      v128.store(to, d, 48);
      lanes = i32x4.add(lanes, i32x4.add(pairs(a), pairs(b)));
      others = i32x4.add(others, i32x4.add(pairs(c), pairs(d)));
      to += 64;
    }
    for (const end = at + (length & 48); at < end; at += 16) {
      const a = v128.load(at);
      v128.store(to, a);
      lanes = i32x4.add(lanes, pairs(a));
      to += 16;
    }
    added = total(i32x4.add(lanes, others));
    length &= 15;
  }
  while (length >= 4) {
    const word = load<u32>(at);
    store<u32>(to, word);
    added += word;
    at += 4;
    to += 4;
    length -= 4;
  }
  if (length >= 2) {
    const word = load<u16>(at);
    store<u16>(to, word);
    added += word;
    at += 2;
    to += 2;
    length -= 2;
  }
  if (length > 0) {
    const byte = load<u8>(at);
    store<u8>(to, byte);
    added += byte;
  }
  return fold(added);
}
