// The Internet checksum (RFC 1071). Words are summed in memory order, which needs no byte swaps. An
// odd last byte is padded with zero.
//
// The native build's compiler stores every assigned local to the stack, so the sums are long
// expressions of inlined functions, whose offsets are constants.
import { copyBlock } from "./blocks";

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
  return i32x4.add(
    i32x4.add(pairs(v128.load(at)), pairs(v128.load(at, 16))),
    i32x4.add(pairs(v128.load(at, 32)), pairs(v128.load(at, 48))),
  );
}

function lanesOf128Bytes(at: i32): v128 {
  return i32x4.add(
    i32x4.add(
      i32x4.add(pairs(v128.load(at)), pairs(v128.load(at, 16))),
      i32x4.add(pairs(v128.load(at, 32)), pairs(v128.load(at, 48))),
    ),
    i32x4.add(
      i32x4.add(pairs(v128.load(at, 64)), pairs(v128.load(at, 80))),
      i32x4.add(pairs(v128.load(at, 96)), pairs(v128.load(at, 112))),
    ),
  );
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

function copy128Bytes(to: i32, at: i32): void {
  v128.store(to, v128.load(at, 0), 0);
  v128.store(to, v128.load(at, 16), 16);
  v128.store(to, v128.load(at, 32), 32);
  v128.store(to, v128.load(at, 48), 48);
  v128.store(to, v128.load(at, 64), 64);
  v128.store(to, v128.load(at, 80), 80);
  v128.store(to, v128.load(at, 96), 96);
  v128.store(to, v128.load(at, 112), 112);
}

/**
 * Copies and sums a range. `to` may overlap it if it is at least 16 bytes lower. Each block is
 * loaded twice, which costs less than a local would.
 */
export function copySum(to: i32, at: i32, length: i32): u32 {
  if (!ASC_FEATURE_SIMD || length < 128) {
    const added = sum(at, length);
    memory.copy(to, at, length);
    return added;
  }
  let lanes = i32x4.splat(0);
  for (const end = at + (length & ~127); at < end; at += 128) {
    lanes = i32x4.add(lanes, lanesOf128Bytes(at));
    copy128Bytes(to, at);
    to += 128;
  }
  length &= 127;
  const rest = sum(at, length);
  for (let i = 0; i < length - 16; i += 16) copyBlock(to + i, at + i);
  if (length > 0) copyBlock(to + length - 16, at + length - 16);
  return fold(total(lanes) + rest);
}
