// The Internet checksum (RFC 1071). Words are summed in memory order, which needs no byte swaps. An
// odd last byte is padded with zero.
//
// The native build's compiler stores every assigned local to the stack, so the sums are long
// expressions of inlined functions, whose offsets are constants.

/** Folds the carries into 16 bits. Adding a number to itself rotated sums its halves, with carry. */
export function fold(total: u64): u32 {
  const half = <u32>((total + rotr<u64>(total, 32)) >> 32);
  return (half + rotr<u32>(half, 16)) >> 16;
}

/** The sum of lanes. No packet is long enough for it to overflow. */
function total(lanes: v128): u32 {
  return (
    i32x4.extract_lane(lanes, 0) +
    i32x4.extract_lane(lanes, 1) +
    i32x4.extract_lane(lanes, 2) +
    i32x4.extract_lane(lanes, 3)
  );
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

/** Adds up a range in blocks of 16 bytes. It reads the whole of the last one. */
function sumOfBlocks(at: i32, length: i32): u32 {
  const offsets = i8x16(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
  const isInRange = i8x16.gt_s(i8x16.splat(<i8>(length & 15)), offsets);
  let lanes = pairs(v128.and(v128.load(at + (length & ~15)), isInRange));
  const end = at + (length & ~255);
  for (; at < end; at += 256)
    lanes = i32x4.add(lanes, i32x4.add(lanesOf128Bytes(at), lanesOf128Bytes(at + 128)));
  if (length & 128) lanes = i32x4.add(lanes, lanesOf128Bytes(end));
  if (length & 64) lanes = i32x4.add(lanes, lanesOf64Bytes(end + (length & 128)));
  if (length & 32) lanes = i32x4.add(lanes, lanesOf32Bytes(end + (length & 192)));
  if (length & 16) lanes = i32x4.add(lanes, pairs(v128.load(end + (length & 224))));
  return total(lanes);
}

function sumOfWords(at: i32, length: i32): u64 {
  let added: u64 = 0;
  for (; length >= 8; length -= 8) {
    added += sumOf8Bytes(at);
    at += 8;
  }
  if (length & 4) added += load<u32>(at);
  if (length & 2) added += load<u16>(at + (length & 4));
  if (length & 1) added += load<u8>(at + (length & 6));
  return added;
}

/** Adds up the words of a range, for a caller that adds more before it folds. */
export function unfoldedSum(at: i32, length: i32): u64 {
  if (ASC_FEATURE_SIMD) return sumOfBlocks(at, length);
  else return sumOfWords(at, length);
}

/** Adds up the words of a range. */
export function sum(at: i32, length: i32): u32 {
  return fold(unfoldedSum(at, length));
}

/** Adds up an IPv4 header without options. */
export function sumOf20Bytes(at: i32): u32 {
  return fold(
    <u64>load<u32>(at) +
      load<u32>(at, 4) +
      load<u32>(at, 8) +
      load<u32>(at, 12) +
      load<u32>(at, 16),
  );
}
