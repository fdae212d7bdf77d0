// Passes over a column of scores, in which an infeasible row is negative. Each takes a block of rows
// at a time, and then the rest. A block is one expression, because the native build's compiler
// stores every assigned local to the stack.

/** The bytes of sixteen rows. */
const BLOCK: usize = 64;

function address(scores: usize, row: i32): usize {
  return scores + ((<usize>row) << 2);
}

/** The largest of four lanes. */
export function largest(lanes: v128): i32 {
  const pairs = i32x4.max_s(lanes, v128.shuffle<i32>(lanes, lanes, 2, 3, 0, 1));
  return max(i32x4.extract_lane(pairs, 0), i32x4.extract_lane(pairs, 1));
}

/** One bit for each row of a block: the sign of its lane. */
function signs(a: v128, b: v128, c: v128, d: v128): i32 {
  return i8x16.bitmask(
    i8x16.narrow_i16x8_s(i16x8.narrow_i32x4_s(a, b), i16x8.narrow_i32x4_s(c, d)),
  );
}

/** The number of rows with this score in the block at an address. */
function countInBlock(at: usize, score: v128): i32 {
  return popcnt(
    signs(
      i32x4.eq(v128.load(at), score),
      i32x4.eq(v128.load(at, 16), score),
      i32x4.eq(v128.load(at, 32), score),
      i32x4.eq(v128.load(at, 48), score),
    ),
  );
}

/** Adds an amount to those of four rows that are feasible. */
function addToFour(at: usize, amount: v128): void {
  v128.store(at, i32x4.add(v128.load(at), v128.andnot(amount, i32x4.shr_s(v128.load(at), 31))));
}

export function countFeasible(scores: usize, from: i32, to: i32): i32 {
  const end = address(scores, to);
  let at = address(scores, from);
  let count = to - from;
  if (ASC_FEATURE_SIMD)
    for (; at + BLOCK <= end; at += BLOCK)
      count -= popcnt(
        signs(v128.load(at), v128.load(at, 16), v128.load(at, 32), v128.load(at, 48)),
      );
  for (; at < end; at += 4) if (load<i32>(at) < 0) count--;
  return count;
}

export function addToFeasible(scores: usize, from: i32, to: i32, amount: i32): void {
  const end = address(scores, to);
  let at = address(scores, from);
  if (ASC_FEATURE_SIMD) {
    const amounts = i32x4.splat(amount);
    for (; at + BLOCK <= end; at += BLOCK) {
      addToFour(at, amounts);
      addToFour(at + 16, amounts);
      addToFour(at + 32, amounts);
      addToFour(at + 48, amounts);
    }
  }
  for (; at < end; at += 4) if (load<i32>(at) >= 0) store<i32>(at, load<i32>(at) + amount);
}

/** Returns -1 if no row is feasible. */
export function bestScore(scores: usize, from: i32, to: i32): i32 {
  const end = address(scores, to);
  let at = address(scores, from);
  let best = -1;
  if (ASC_FEATURE_SIMD) {
    let lanes = i32x4.splat(-1);
    for (; at + BLOCK <= end; at += BLOCK)
      lanes = i32x4.max_s(
        i32x4.max_s(lanes, i32x4.max_s(v128.load(at), v128.load(at, 16))),
        i32x4.max_s(v128.load(at, 32), v128.load(at, 48)),
      );
    best = largest(lanes);
  }
  for (; at < end; at += 4) best = max(best, load<i32>(at));
  return best;
}

export function countScore(scores: usize, from: i32, to: i32, score: i32): i32 {
  const end = address(scores, to);
  let at = address(scores, from);
  let count = 0;
  if (ASC_FEATURE_SIMD) {
    const wanted = i32x4.splat(score);
    for (; at + BLOCK <= end; at += BLOCK) count += countInBlock(at, wanted);
  }
  for (; at < end; at += 4) if (load<i32>(at) === score) count++;
  return count;
}

/** The row with this score that follows `skip` others with it, or -1. */
export function findScore(scores: usize, from: i32, to: i32, score: i32, skip: i32): i32 {
  const end = address(scores, to);
  let at = address(scores, from);
  if (ASC_FEATURE_SIMD) {
    const wanted = i32x4.splat(score);
    for (; at + BLOCK <= end; at += BLOCK) {
      const count = countInBlock(at, wanted);
      if (count > skip) break;
      skip -= count;
    }
  }
  for (; at < end; at += 4)
    if (load<i32>(at) === score && skip-- === 0) return <i32>((at - scores) >> 2);
  return -1;
}
