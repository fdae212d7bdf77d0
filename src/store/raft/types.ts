// The interface between the Raft core, which does no I/O, and its driver, which owns the disk, the
// network and the clock.
//
//   const raft = new Raft(config, stored);
//   for (;;) { give an input; for (let r = raft.ready(); r; r = raft.ready()) process r }
//
// Inputs never fail halfway and never call back. `ready()` returns their effects once. The driver
// processes them in this order:
//
// 1. `messages` can be sent immediately, even during the leader's own fdatasync: Raft holds back
//    those that depend on
// the disk. They may be lost, reordered or duplicated, except that a duplicated `propose` is two
// proposals. Dropping a message is better than delaying it for long.
//
// 2. If `write` is set, persist `snapshot` (install it and reset the log), and then `hardState` and
//    `entries` in one
// atomic frame. An entry replaces all existing ones from its index on, so an append-only log can
// simply write it again. Writes must stay in order, but several may share an fdatasync. Call
// `raft.reportDurable(write)` when all up to this one are durable.
//
// 3. Apply `committed` in order, and call `raft.appliedTo(index)`. These entries are already
//    durable here, and conf
// changes have already taken effect in Raft. A removed member should only shut down once
// `isRemovalComplete` is true, because the others may need its vote to learn what is committed. If
// it stopped earlier and they elect no leader, it must be restarted.
//
// 4. Each of `reads` can be served once its `index` is applied. Pending reads are dropped when
//    `status` changes, and must be retried.
//
// 5. `refused` lists forwarded proposals that will never enter the log. Retry them after a status
//    change or a delay,
// because an immediate retry would fail the same way. A `propose` that the transport could not send
// can be retried too, but never one that it may have sent.
//
// 6. `status` and `configuration` are set when they have changed. Members without a connection
//    count as unreachable.
//
// Startup. The driver loads its newest snapshot and its log, may replay entries up to
// `hardState.commit` (and set `applied`), and passes in the rest. `base` is the position and
// configuration before `entries[0]`. Members of a new cluster start from the same
// `bootstrap(voters)`. A joining member starts from `joiningState()`, and receives a snapshot. The
// driver must persist the base, and must sync what it has read, because a killed process's writes
// may not be durable yet.
//
// A single voter is the leader from its start, commits on `reportDurable`, and keeps no applied
// entries unless it has learners. A follower that becomes the only voter needs ticks to be elected.
// Its state only includes all acknowledged writes once it has applied the entries of earlier terms.
//
// Snapshots. A `snapshot` message means that the peer needs the state at `meta.index` or later. The
// transport streams the state at some index i with `raft.snapshotMetaAt(i)`, and then calls
// `reportSnapshot`. The receiver steps the message once it has all bytes, and only installs the
// snapshot if `ready().snapshot` names it.
//
// Leases. If the leader holds a lease, `readIndex(context, "lease")` completes in the same Ready,
// or after one round trip on a follower. Otherwise it is a `quorum` read. The driver treats both
// alike, and must not reuse a read index for later reads. A heartbeat response promises not to vote
// for another member for the sender's election timeout. The leader measures that period from when
// it SENT the heartbeat, reduced by `maxClockDrift`, so ticks, delays and pauses cannot extend a
// lease. This needs a clock that keeps running (CLOCK_MONOTONIC does while a process is stopped,
// but not while the machine sleeps). A member must also not restart with a shorter election timeout
// before the old one has passed.

import type {
  Configuration,
  DropReason,
  Entry,
  Position,
  ReadMode,
  SnapshotMeta,
} from "./entry.ts";
import type { Message } from "./messages.ts";

/** The persistent state besides the log (figure 2 of the Raft paper). */
export interface HardState {
  readonly term: number;
  /** Member voted for in this term; 0n is none. */
  readonly vote: bigint;
  readonly commit: number;
}

export interface MemberChange {
  readonly type: "addVoter" | "addLearner" | "remove";
  readonly id: bigint;
}

export interface ConfChange {
  /**
   * Several changes go through a joint configuration. `addVoter` promotes a
   * learner, `addLearner` demotes a voter. An empty list ends a joint configuration.
   */
  readonly changes: readonly MemberChange[];
  /**
   * `auto` uses a joint configuration only if needed, and `joint` always. Both leave it
   * automatically. `explicit` waits for an empty change.
   */
  readonly transition: "auto" | "joint" | "explicit";
  /** Application data, such as the member's name and URLs. */
  readonly context: Uint8Array;
}

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

export interface Status {
  readonly role: Role;
  readonly term: number;
  /** The leader's ID, or 0n while none is known. */
  readonly leader: bigint;
}

export interface ReadState {
  readonly context: number;
  readonly index: number;
}

/** A forwarded proposal that the receiver rejected. */
export interface RefusedProposal {
  /** The context that `propose` returned. */
  readonly context: number;
  readonly reason: DropReason;
}

export interface Ready {
  readonly messages: readonly Message[];
  /**
   * The sequence number of this disk write, to pass to `reportDurable()`. Undefined if there is
   * nothing to persist.
   */
  readonly write: number | undefined;
  readonly snapshot: SnapshotMeta | undefined;
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
  readonly committed: readonly Entry[];
  readonly reads: readonly ReadState[];
  readonly refused: readonly RefusedProposal[];
  readonly status: Status | undefined;
  /** The configuration that is in effect from now on. */
  readonly configuration: Configuration | undefined;
}

export interface RaftConfig {
  readonly id: bigint;
  /** Returns a uniform number in [0, 1), for election timeouts. */
  readonly random: () => number;
  /**
   * A monotonic clock in milliseconds, for leases. It must not be cached, and must keep running
   * while the process is stopped.
   */
  readonly clock: () => number;
  /**
   * The fraction by which another member's clock may be faster. Leases are shortened by it. Default
   * 0.1.
   */
  readonly maxClockDrift?: number;
  /** Ticks between heartbeats. Default 1. */
  readonly heartbeatTicks?: number;
  /** The election timeout is random between this many ticks and twice as many. Default 10. */
  readonly electionTicks?: number;
  /** Milliseconds from one tick to the next. Default 100. */
  readonly tickMillis?: number;
  /** The maximum size of a message's entries. A larger entry is sent alone. Default 512 KiB. */
  readonly maxMessageBytes?: number;
  /** The maximum number of in-flight appends per follower. Default 256. */
  readonly maxInflight?: number;
  /** The maximum in-flight bytes per follower. Default 64 MiB. */
  readonly maxInflightBytes?: number;
  /** Bytes of proposals that may wait for their commit before more are refused. Default 256 MiB. */
  readonly maxUncommittedBytes?: number;
  /** Applied entries kept in memory for followers that are behind. Default 5 000. */
  readonly catchUpEntries?: number;
  /** The maximum total size of the entries kept for slow followers. Default 64 MiB. */
  readonly catchUpBytes?: number;
}

/** A member's initial state. */
export interface StoredState {
  readonly hardState: HardState;
  /**
   * The position before `entries`, which is that of the newest snapshot or of an entry replayed
   * since.
   */
  readonly base: SnapshotMeta;
  readonly entries: readonly Entry[];
  /** The applied index. It is at least `base.index`, the default. */
  readonly applied?: number;
}

/**
 * A forwarded proposal has no known position. If the leader drops it, `ready().refused` has its
 * `context`.
 */
export type ProposeResult =
  | { readonly at: Position }
  | { readonly forwarded: bigint; readonly context: number }
  | { readonly refused: DropReason };

/** The leader's view of a member. */
export interface FollowerStatus {
  readonly id: bigint;
  readonly learner: boolean;
  readonly state: "probe" | "replicate" | "snapshot";
  /** The highest index known to be durably replicated on the member. */
  readonly match: number;
  readonly next: number;
  /** Whether the member has responded within the last two election timeouts. */
  readonly active: boolean;
}

/** The core's inputs and output; `Raft` is the implementation. */
export interface RaftCore {
  readonly id: bigint;
  readonly status: Status;
  readonly configuration: Configuration;
  readonly commit: number;
  readonly lastIndex: number;
  /**
   * Whether this member was removed, and its peers no longer need its vote or log. This can change
   * with any input, without a Ready.
   */
  readonly isRemovalComplete: boolean;
  /** The followers' status on the leader. Empty on other members. */
  readonly followers: readonly FollowerStatus[];

  /**
   * Called about every `tickMillis`. Late, lost or bursty ticks can delay or trigger elections, but
   * do not affect safety.
   */
  tick(): void;
  step(message: Message): void;
  /** Appends all entries consecutively, or none. */
  propose(datas: readonly Uint8Array[]): ProposeResult;
  proposeConfChange(change: ConfChange): ProposeResult;
  /**
   * Requests a read index: state at that index includes every write acknowledged before the call.
   *
   * @param context a safe integer that this member has never used, even before a restart, so start
   *   at a random one
   * @returns false if no leader is known
   */
  readIndex(context: number, mode: ReadMode): boolean;
  /**
   * Starts a leadership transfer, which is abandoned after an election timeout. Returns false
   * without a leader, or if the target is no voter.
   */
  transferLeader(target: bigint): boolean;
  /** Campaigns immediately, unless a leader may hold a lease. */
  campaign(): void;
  /** Reports that messages to a member are being lost. */
  reportUnreachable(id: bigint): void;
  /** Reports whether a snapshot was sent successfully. */
  reportSnapshot(id: bigint, ok: boolean): void;
  /** Reports that all writes up to this one are durable. */
  reportDurable(write: number): void;
  /** Reports that the state machine has applied all entries up to this index. */
  appliedTo(index: number): void;
  /** Drops the applied entries up to this index. appliedTo() also does so once there are many. */
  compact(index: number): void;
  /**
   * Returns the snapshot metadata for an applied index, or undefined if the entry was compacted.
   */
  snapshotMetaAt(index: number): SnapshotMeta | undefined;
  /**
   * Removes the entries from this index on after a failed write. Returns false unless this is a
   * leader without followers.
   */
  retract(from: number): boolean;
  /** Returns the effects since the last call, or undefined if there are none. */
  ready(): Ready | undefined;
}
