// All randomness in tests comes from one seed, so that runs are reproducible.
// `KUBUN_SEED=N npm test -- PATH` tries another. bunfig.toml preloads this file, to seed
// fast-check.
import * as fc from "fast-check";

export const seed = Number(process.env.KUBUN_SEED ?? 1);

/** Scales a fuzz test's iterations by KUBUN_FUZZ. */
export const rounds = (defaultRounds: number): number =>
  Math.ceil(defaultRounds * Number(process.env.KUBUN_FUZZ ?? 1));

/** A seeded generator of numbers in [0, 1) (mulberry32). */
export function seeded(from: number = seed): () => number {
  let state = from;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
}

fc.configureGlobal({ seed });
