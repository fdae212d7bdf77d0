// The basic types of the log and of messages.

/** An entry's position in the log. */
export interface Position {
  /** Counts from 1; 0 is before the first. */
  readonly index: number;
  readonly term: number;
}

export const EntryType = { normal: 0, confChange: 1, empty: 2 } as const;
export type EntryType = (typeof EntryType)[keyof typeof EntryType];

export interface Entry extends Position {
  /** A leader begins its term with an `empty` entry. */
  readonly type: EntryType;
  /** Opaque to Raft, except for conf changes (decodeConfChange). */
  readonly data: Uint8Array;
}

/** The cluster's members, like etcd's ConfState. IDs are in ascending order. */
export interface Configuration {
  readonly voters: readonly bigint[];
  /**
   * The previous voters during a joint configuration, which needs both majorities. Empty otherwise.
   */
  readonly outgoing: readonly bigint[];
  /** Learners receive the log, but do not vote. */
  readonly learners: readonly bigint[];
  /** Voters of `outgoing` that become learners when the joint change ends. */
  readonly learnersNext: readonly bigint[];
  /** The leader ends the joint change by itself, as soon as it is committed. */
  readonly autoLeave: boolean;
}

/** What a snapshot replaces: all entries up to `index`. */
export interface SnapshotMeta extends Position {
  readonly configuration: Configuration;
}

/**
 * `quorum` (etcd's ReadOnlySafe) confirms leadership with a majority, and is correct with any
 * clocks. `lease` (ReadOnlyLeaseBased) relies on recent heartbeat responses, and needs clock drift
 * within `maxClockDrift`. It falls back to `quorum`.
 */
export type ReadMode = "quorum" | "lease";

/** Why a proposal was dropped. It is guaranteed never to enter the log. */
export type DropReason =
  /** Retry once a leader is known. */
  | "no-leader"
  /** Leadership is being handed over; try again. */
  | "transferring"
  /** `maxUncommittedBytes` would be exceeded. */
  | "too-much-uncommitted"
  /**
   * A change of the configuration is under way, or the leader has not committed an entry of its
   * term yet.
   */
  | "change-pending"
  /** The change is invalid for this configuration, such as removing the last voter. */
  | "invalid-change";
