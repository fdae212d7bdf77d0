// Saves and loads a simulated member's state machine in the store's snapshot format.
import type { ValueCompressor } from "../../mvcc/compressor.ts";
import { SnapshotLoader, snapshotOf } from "../../snapshot/content.ts";
import { StateMachine } from "../../state/machine.ts";
import type { Raft } from "../raft.ts";
import type { SavedState } from "./disk.ts";

/** Snapshots the current state. Returns undefined if Raft has compacted the last applied entry. */
export function saveSnapshot(state: StateMachine, raft: Raft): SavedState | undefined {
  const meta = raft.snapshotMetaAt(state.index);
  return meta && { meta, chunks: Array.from(snapshotOf(state).chunks, copyOf) };
}

/** Creates a state machine from a snapshot. Lease TTLs start at `now`, in milliseconds. */
export function loadSnapshot(
  saved: SavedState | undefined,
  now: number,
  compressor: ValueCompressor | undefined,
): StateMachine {
  const state = new StateMachine();
  state.mvcc.compressor = compressor;
  if (!saved) return state;
  const loader = new SnapshotLoader(state, saved.meta);
  for (const chunk of saved.chunks) loader.add(chunk, now);
  loader.finish();
  return state;
}

/**
 * Copies a chunk's byte arrays, because the snapshot encoder reuses its buffers for the next chunk.
 */
function copyOf(value: unknown): unknown {
  if (value instanceof Uint8Array) return value.slice();
  if (Array.isArray(value) || typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, copyOf(part)]));
}
