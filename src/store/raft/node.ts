// The state that all roles share (term, vote, log and configuration), and the transitions between
// roles.
import { applyConfChange, decodeConfChange, isVoter, membersOf } from "./configuration.ts";
import { WriteTracker } from "./disk.ts";
import {
  type Configuration,
  type Entry,
  EntryType,
  type ReadMode,
  type SnapshotMeta,
} from "./entry.ts";
import { Log } from "./log.ts";
import type { Message } from "./messages.ts";
import type { Options } from "./options.ts";
import { Outbox } from "./outbox.ts";
import { voteResult } from "./quorum.ts";
import type { ProposeResult, ReadState, RefusedProposal, Role, StoredState } from "./types.ts";

export type ProposalKind = typeof EntryType.normal | typeof EntryType.confChange;

/** The behaviour of a follower, candidate or leader. */
export interface RoleState {
  readonly name: Role;
  /** Handles a message of the current term. */
  step(message: Message): void;
  /** Handles a message that was forwarded to the presumed leader. */
  stepForwarded(message: Message): void;
  tick(): void;
  propose(kind: ProposalKind, datas: readonly Uint8Array[]): ProposeResult;
  readIndex(context: number, mode: ReadMode): boolean;
  transferLeader(target: bigint): boolean;
  /** Sends the messages that result from the inputs since the last Ready. */
  flush(): void;
  /** Called when the durable index advances. */
  onDurable(): void;
  /** Called when a new configuration takes effect. */
  onConfigurationChange(): void;
}

/** Role constructors. They are injected to avoid an import cycle. */
export interface Roles {
  follower(node: Node): RoleState;
  candidate(node: Node, voteType: "preVote" | "vote", transfer: boolean): RoleState;
  leader(node: Node): RoleState;
}

export class Node {
  readonly id: bigint;
  readonly options: Options;
  readonly #roles: Roles;
  readonly log: Log;
  readonly disk: WriteTracker;
  readonly outbox: Outbox;
  term: number;
  vote: bigint;
  /** The leader's ID, or 0n while none is known. */
  leader = 0n;
  commit: number;
  applied: number;
  configuration: Configuration;
  role: RoleState;
  /** Ticks since the election timer was reset, and the tick count at which it fires. */
  electionElapsed = 0;
  randomizedElectionTimeout = 0;
  /**
   * When a leader was last heard from. No vote is granted for an election timeout afterwards, which
   * makes leader leases safe. For the same reason, a new term does not reset this time, and a
   * restart sets it to the start time. It is measured with the clock, because ticks can come in
   * bursts.
   */
  #lastLeaderContact: number;
  reads: ReadState[] = [];
  /** Forwarded proposals that were dropped. */
  refused: RefusedProposal[] = [];
  #context: number;
  /** The highest commit index that other members are known to have. */
  #peerCommit = 0;
  /** A received snapshot that the next Ready hands out for installation. */
  snapshot: SnapshotMeta | undefined;
  /** Whether the term, the vote or the commit of a conf change still has to be written. */
  hardStateDirty = false;
  /** The number of the write that contains the current hard state. */
  #hardStateWrite = 0;
  /** The configurations since the log's base, by the index at which each took effect. */
  #configurations: { index: number; configuration: Configuration }[];

  constructor(options: Options, stored: StoredState, roles: Roles) {
    const { hardState, base, entries } = stored;
    this.id = options.id;
    this.options = options;
    this.#roles = roles;
    // After a crash between installing a snapshot and resetting the log, the entries are an older
    // leader's.
    const stale = entries.length > 0 && entries[0]!.term < base.term;
    this.log = new Log(base, stale ? [] : entries);
    this.disk = new WriteTracker(this.log.last);
    this.outbox = new Outbox(this.disk);
    this.term = Math.max(hardState.term, this.log.lastTerm);
    this.vote = this.term === hardState.term ? hardState.vote : 0n;
    this.#lastLeaderContact = this.term > 1 ? options.clock() : Number.NEGATIVE_INFINITY;
    this.configuration = base.configuration;
    this.#configurations = [{ index: base.index, configuration: base.configuration }];
    this.commit = base.index;
    this.applied = stored.applied ?? base.index;
    this.role = this.#roles.follower(this);
    // A random start avoids reusing contexts after a restart.
    this.#context = Math.floor(options.random() * 2 ** 48);
    this.commitTo(Math.min(Math.max(hardState.commit, this.applied), this.log.last));
    this.hardStateDirty = false;
    this.#setTimer();
    // A single voter needs no election.
    if (this.#isSingleVoter) this.#become(this.term + 1, this.id, () => this.becomeLeader());
  }

  /**
   * Holds a message until the term and vote are durable, and an acknowledgement until its entries
   * are.
   */
  send(message: Message): void {
    let write = this.hardStateDirty ? this.disk.write + 1 : this.#hardStateWrite;
    if (
      message.type === "appendResponse" &&
      !message.rejected &&
      message.index > this.disk.durableIndex
    ) {
      write = Math.max(
        write,
        this.log.last > this.disk.submittedIndex ? this.disk.write + 1 : this.disk.write,
      );
    }
    this.outbox.send(message, write);
  }

  /** Whether the term, the vote and the commit of the last conf change are durable. */
  get isHardStateDurable(): boolean {
    return !this.hardStateDirty && this.#hardStateWrite <= this.disk.lastDurableWrite;
  }

  /** Whether this member was removed, and other members are known to have committed the removal. */
  get isRemovalComplete(): boolean {
    return (
      this.#peerCommit >= this.configurationIndex &&
      !membersOf(this.configuration).includes(this.id)
    );
  }

  notePeerCommit(commit: number): void {
    this.#peerCommit = Math.max(this.#peerCommit, commit);
  }

  /** The index at which the current configuration took effect. */
  get configurationIndex(): number {
    return this.#configurations.at(-1)!.index;
  }

  /** Records that this write contains the hard state. */
  markHardStateSubmitted(write: number): void {
    if (!this.hardStateDirty) return;
    this.hardStateDirty = false;
    this.#hardStateWrite = write;
  }

  /** Returns a unique ID for a forwarded proposal. */
  nextContext(): number {
    return ++this.#context;
  }

  becomeFollower(term: number, leader: bigint): void {
    this.#become(term, term === this.term ? this.vote : 0n, () => {
      this.leader = leader;
      this.role = this.#roles.follower(this);
    });
  }

  /** Starts with a pre-vote, except in a leadership transfer. */
  campaign(transfer = false): void {
    if (!isVoter(this.configuration, this.id)) {
      if (this.role.name !== "follower") this.becomeFollower(this.term, 0n);
    } else if (this.#isSingleVoter) this.#become(this.term + 1, this.id, () => this.becomeLeader());
    else if (transfer) this.becomeCandidate(true);
    else this.becomePreCandidate();
  }

  /** Starts a pre-vote, which does not change the term. */
  becomePreCandidate(): void {
    this.#become(this.term, this.vote, () => {
      this.role = this.#roles.candidate(this, "preVote", false);
    });
  }

  /** Starts an election in a new term. */
  becomeCandidate(transfer: boolean): void {
    this.#become(this.term + 1, this.id, () => {
      this.role = this.#roles.candidate(this, "vote", transfer);
    });
  }

  becomeLeader(): void {
    this.leader = this.id;
    this.electionElapsed = 0;
    this.role = this.#roles.leader(this);
  }

  /** The milliseconds after hearing from a leader during which no vote is granted. */
  get leaseMillis(): number {
    return this.options.electionTicks * this.options.tickMillis;
  }

  /** Whether this is the leader, or a leader may still hold a lease. */
  get inLease(): boolean {
    return (
      this.role.name === "leader" ||
      this.options.clock() - this.#lastLeaderContact < this.leaseMillis
    );
  }

  recordLeaderContact(leader: bigint): void {
    this.leader = leader;
    this.#lastLeaderContact = this.options.clock();
    this.electionElapsed = 0;
  }

  commitTo(index: number): void {
    while (this.commit < index) {
      const entry = this.log.at(++this.commit);
      if (entry.type === EntryType.confChange) this.#configure(entry);
    }
  }

  /** Resets the log to a received snapshot. */
  restore(meta: SnapshotMeta): void {
    this.log.reset(meta);
    this.disk.truncateFrom(1);
    this.commit = meta.index;
    this.snapshot = meta;
    this.#configurations = [];
    this.#switchToConfig(meta.index, meta.configuration);
  }

  compact(index: number): void {
    this.log.compact(Math.min(index, this.applied));
    const configurations = this.#configurations;
    while (configurations.length > 1 && configurations[1]!.index <= this.log.base.index)
      configurations.shift();
  }

  snapshotMetaAt(index: number): SnapshotMeta | undefined {
    const term = this.log.termAt(index);
    const at = this.#configurations.findLast((c) => c.index <= index);
    if (term === undefined || !at || index > this.commit) return undefined;
    return { index, term, configuration: at.configuration };
  }

  /** Whether this member's own vote is a majority. */
  get #isSingleVoter(): boolean {
    const { id, configuration } = this;
    return (
      isVoter(configuration, id) &&
      voteResult(configuration, (other) => (other === id ? true : undefined)) === "won"
    );
  }

  #become(term: number, vote: bigint, begin: () => void): void {
    if (term !== this.term || vote !== this.vote) this.hardStateDirty = true;
    this.term = term;
    this.vote = vote;
    this.leader = 0n;
    this.#setTimer();
    begin();
  }

  setVote(candidate: bigint): void {
    if (this.vote !== candidate) this.hardStateDirty = true;
    this.vote = candidate;
    this.electionElapsed = 0;
  }

  #setTimer(): void {
    const { electionTicks, random } = this.options;
    this.electionElapsed = 0;
    this.randomizedElectionTimeout = electionTicks + Math.floor(random() * electionTicks);
  }

  #configure(entry: Entry): void {
    // A removed member may shut down as soon as it learns of this, so the commit must be durable
    // before any message is sent.
    this.hardStateDirty = true;
    this.#switchToConfig(
      entry.index,
      applyConfChange(this.configuration, decodeConfChange(entry.data)),
    );
  }

  #switchToConfig(index: number, configuration: Configuration): void {
    this.configuration = configuration;
    this.#configurations.push({ index, configuration });
    this.role.onConfigurationChange();
  }
}
