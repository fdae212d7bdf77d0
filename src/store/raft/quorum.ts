// Computes the value that a majority has reached, for commit indexes, ReadIndex rounds and leases.
// A joint configuration needs a majority of both halves.
import type { Configuration } from "./entry.ts";

const scratch: number[] = [];

/** Returns the largest value that a majority has reached, or Infinity without members. */
export function majorityValue(
  members: readonly bigint[],
  progressOf: (id: bigint) => number,
): number {
  const n = members.length;
  if (n === 0) return Infinity;
  if (n === 1) return progressOf(members[0]!);
  // Use a descending insertion sort, because the values are few and nearly in order.
  for (let i = 0; i < n; i++) {
    const value = progressOf(members[i]!);
    let at = i;
    for (; at > 0 && scratch[at - 1]! < value; at--) scratch[at] = scratch[at - 1]!;
    scratch[at] = value;
  }
  return scratch[n >> 1]!;
}

/** Like majorityValue(), for a configuration that may be joint. */
export function quorumValue(
  configuration: Configuration,
  progressOf: (id: bigint) => number,
): number {
  const { voters, outgoing } = configuration;
  const incoming = majorityValue(voters, progressOf);
  return outgoing.length === 0 ? incoming : Math.min(incoming, majorityValue(outgoing, progressOf));
}

export type VoteResult = "won" | "lost" | "open";

/** `voteOf` returns undefined for a member that has not voted yet. */
export function voteResult(
  configuration: Configuration,
  voteOf: (id: bigint) => boolean | undefined,
): VoteResult {
  // Count a granted vote as 2, a missing one as 1 and a rejection as 0. The majority's value is
  // then the result.
  const value = (id: bigint) => {
    const vote = voteOf(id);
    return vote === undefined ? 1 : vote ? 2 : 0;
  };
  return (["lost", "open", "won"] as const)[Math.min(quorumValue(configuration, value), 2)]!;
}
