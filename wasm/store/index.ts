// Shortens a message without changing its CRC-32C, by XOR alone, as the Chorba algorithm does for
// CRC-32. WebAssembly has no instruction for CRCs or carry-less multiplication.
//
// The CRC's polynomial divides x^209 + x^144 + x^54 + x^39 + x^14 + 1, and so also its 32nd power,
// which has the same terms with 32 times the exponents. A byte can thus be removed from the front of
// a message, if it is added to the five bytes that follow it at these distances.
const A: usize = 4 * (209 - 144);
const B: usize = 4 * (209 - 54);
const C: usize = 4 * (209 - 39);
const D: usize = 4 * (209 - 14);
const E: usize = 4 * 209;

/**
 * Adds to each byte of `target` the five bytes at those distances before its place in `source`.
 *
 *   target   u8 × length   changed; may be `source`
 *   source   u8 × length   the 836 bytes before it are read too
 *   length   a multiple of 16
 */
export function fold(target: usize, source: usize, length: usize): void {
  let from = source - E;
  for (const end = target + length; target < end;) {
    if (ASC_FEATURE_SIMD) {
      const near = v128.xor(v128.load(from, E - A), v128.load(from, E - B));
      const far = v128.xor(v128.load(from, E - C), v128.load(from, E - D));
      const own = v128.xor(v128.load(from), v128.load(target));
      v128.store(target, v128.xor(v128.xor(near, far), own));
      from += 16;
      target += 16;
    } else {
      const near = load<u64>(from, E - A) ^ load<u64>(from, E - B);
      const far = load<u64>(from, E - C) ^ load<u64>(from, E - D);
      store<u64>(target, near ^ far ^ load<u64>(from) ^ load<u64>(target));
      from += 8;
      target += 8;
    }
  }
}
