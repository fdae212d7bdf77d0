// Raft's messages.
import type { DropReason, Entry, EntryType, ReadMode, SnapshotMeta } from "./entry.ts";

interface Envelope {
  readonly from: bigint;
  readonly to: bigint;
  /**
   * The sender's term, or in a pre-vote the term that it would campaign for. It is 0 in messages
   * that are forwarded to the leader.
   */
  readonly term: number;
}

export interface Append extends Envelope {
  readonly type: "append";
  /** The position of the entry before `entries`. */
  readonly prevIndex: number;
  readonly prevTerm: number;
  readonly commit: number;
  readonly entries: readonly Entry[];
}

export interface AppendResponse extends Envelope {
  readonly type: "appendResponse";
  /** The follower's durable match index, or the `prevIndex` that it rejected. */
  readonly index: number;
  readonly rejected: boolean;
  /** If rejected: the last position at which the follower's log may still match the leader's. */
  readonly hintIndex: number;
  readonly hintTerm: number;
}

export interface Heartbeat extends Envelope {
  readonly type: "heartbeat";
  readonly commit: number;
  /** The latest ReadIndex round, which the response confirms. */
  readonly round: number;
  /** The leader's clock in milliseconds. The response echoes it. */
  readonly sentAt: number;
}

export interface HeartbeatResponse extends Envelope {
  readonly type: "heartbeatResponse";
  readonly round: number;
  readonly sentAt: number;
  /** For this many milliseconds, the sender will not vote for another member. */
  readonly promise: number;
}

export interface Vote extends Envelope {
  readonly type: "vote" | "preVote";
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** Set for a leadership transfer, which overrides the leader's lease. */
  readonly transfer: boolean;
}

export interface VoteResponse extends Envelope {
  readonly type: "voteResponse" | "preVoteResponse";
  readonly granted: boolean;
}

export interface InstallSnapshot extends Envelope {
  readonly type: "snapshot";
  readonly meta: SnapshotMeta;
}

/** Makes the target of a leadership transfer campaign immediately. */
export interface TimeoutNow extends Envelope {
  readonly type: "timeoutNow";
}

/** Forwards a follower's proposals to the leader. */
export interface Propose extends Envelope {
  readonly type: "propose";
  readonly kind: typeof EntryType.normal | typeof EntryType.confChange;
  readonly datas: readonly Uint8Array[];
  /** Identifies the proposal in a ProposeRefused. */
  readonly context: number;
}

/** A forwarded proposal was dropped, and will never enter the log. */
export interface ProposeRefused extends Envelope {
  readonly type: "proposeRefused";
  readonly context: number;
  readonly refusal: DropReason;
}

export interface ReadIndex extends Envelope {
  readonly type: "readIndex";
  readonly context: number;
  readonly mode: ReadMode;
}

export interface ReadIndexResponse extends Envelope {
  readonly type: "readIndexResponse";
  readonly context: number;
  readonly index: number;
}

/** Asks the leader to transfer leadership to `target`. */
export interface TransferLeader extends Envelope {
  readonly type: "transferLeader";
  readonly target: bigint;
}

export type Message =
  | Append
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | Vote
  | VoteResponse
  | InstallSnapshot
  | TimeoutNow
  | Propose
  | ProposeRefused
  | ReadIndex
  | ReadIndexResponse
  | TransferLeader;
