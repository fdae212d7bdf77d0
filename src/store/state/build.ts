// Converts between a state machine and the current versions of its keys.
import type { Version } from "../mvcc/types.ts";
import { StateMachine } from "./machine.ts";

/** The TTL in seconds for leases whose TTL is unknown. */
export const UNKNOWN_TTL = 3600;

/** Returns the latest version of every non-deleted key, in key order. */
export function currentVersions({ mvcc }: StateMachine): Version[] {
  const versions: Version[] = [];
  mvcc.keys.scan({ start: "", end: undefined }, ({ latest }) => {
    if (latest.version !== 0) versions.push(latest);
    return true;
  });
  return versions;
}

/**
 * Builds a state machine without history.
 *
 * @param versions one for each key, in any order
 * @param revision becomes both the current and the compacted revision
 */
export function buildStateMachine(
  versions: readonly Version[],
  revision: number,
  leases: Iterable<{ id: bigint; ttl: number }> = [],
): StateMachine {
  const state = new StateMachine();
  const now = performance.now();
  for (const { id, ttl } of leases) state.lessor.grant(id, ttl, now);
  for (const { lease } of versions)
    if (lease !== 0n && !state.lessor.has(lease)) state.lessor.grant(lease, UNKNOWN_TTL, now);
  state.mvcc.restore(
    revision,
    versions.toSorted((a, b) => (a.keyString < b.keyString ? -1 : 1)),
    [],
  );
  return state;
}
