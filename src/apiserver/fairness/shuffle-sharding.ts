// Shuffle sharding gives each flow a few of a level's queues, so that a heavy flow rarely affects
// others (k8s.io/apiserver/pkg/util/shufflesharding).
import { createHash } from "../../platform/hash.ts";

/** Hashes a flow's identifier. */
export const flowHash = (schema: string, distinguisher: string): bigint =>
  createHash("sha256").update(schema).update("\0").update(distinguisher).digest().readBigUInt64LE();

/** Deterministically picks `handSize` distinct numbers below `deckSize`. */
export function deal(hash: bigint, deckSize: number, handSize: number): readonly number[] {
  const draws: number[] = [];
  const cards: number[] = [];
  let rest = hash;
  for (let i = 0; i < handSize; i++) {
    const size = BigInt(deckSize - i);
    draws.push(Number(rest % size));
    rest /= size;
    let card = draws[i]!;
    for (let j = i; j > 0; j--) if (card >= draws[j - 1]!) card++;
    cards.push(card);
  }
  return cards;
}
