import type { Lessor } from "./lessor.ts";

/** Returns an unused lease ID, which is a positive int64. */
export function generateLeaseId(lessor: Lessor): bigint {
  for (;;) {
    const id = crypto.getRandomValues(new BigUint64Array(1))[0]! & 0x7fff_ffff_ffff_ffffn;
    if (id !== 0n && !lessor.has(id)) return id;
  }
}
