// The Internet checksum (RFC 1071). Words are summed in memory order, which needs no byte swaps. An
// odd last byte is padded with zero.

/** Folds the carries into 16 bits. */
export function fold(total: u64): u32 {
  total = (total & 0xffffffff) + (total >> 32);
  total = (total & 0xffff) + (total >> 16);
  total = (total & 0xffff) + (total >> 16);
  return <u32>((total & 0xffff) + (total >> 16));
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

/** Adds up the words of a range. */
export function sum(at: i32, length: i32): u32 {
  let added: u64 = 0;
  if (ASC_FEATURE_SIMD && length >= 32) {
    let lanes = i32x4.splat(0);
    let others = i32x4.splat(0);
    for (const end = at + (length & ~63); at < end; at += 64) {
      lanes = i32x4.add(lanes, i32x4.add(pairs(v128.load(at)), pairs(v128.load(at, 16))));
      others = i32x4.add(others, i32x4.add(pairs(v128.load(at, 32)), pairs(v128.load(at, 48))));
    }
    for (const end = at + (length & 48); at < end; at += 16)
      lanes = i32x4.add(lanes, pairs(v128.load(at)));
    added = total(i32x4.add(lanes, others));
    length &= 15;
  }
  while (length >= 4) {
    added += load<u32>(at);
    at += 4;
    length -= 4;
  }
  if (length >= 2) {
    added += load<u16>(at);
    at += 2;
    length -= 2;
  }
  if (length > 0) added += load<u8>(at);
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
