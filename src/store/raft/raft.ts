// One member's Raft state machine, like etcd's RawNode (Ongaro and Ousterhout, "In Search of an
// Understandable Consensus Algorithm"). It does no I/O. types.ts explains how to drive it.

import { Candidate } from "./candidate.ts";
import { encodeConfChange } from "./configuration.ts";
import { handleVoteRequest, isVoteRequest } from "./election.ts";
import {
  type Configuration,
  type Entry,
  EntryType,
  type ReadMode,
  type SnapshotMeta,
} from "./entry.ts";
import { Follower } from "./follower.ts";
import { Leader } from "./leader.ts";
import { bytesOf } from "./log.ts";
import type { Message } from "./messages.ts";
import { Node, type Roles } from "./node.ts";
import { optionsOf } from "./options.ts";
import type {
  ConfChange,
  FollowerStatus,
  HardState,
  ProposeResult,
  RaftConfig,
  RaftCore,
  ReadState,
  Ready,
  RefusedProposal,
  Status,
  StoredState,
} from "./types.ts";

const noEntries: readonly Entry[] = [];
const noReads: readonly ReadState[] = [];
const noneRefused: readonly RefusedProposal[] = [];

const roles: Roles = {
  follower: (node) => new Follower(node),
  candidate: (node, voteType, transfer) => new Candidate(node, voteType, transfer),
  leader: (node) => new Leader(node),
};

export class Raft implements RaftCore {
  readonly #node: Node;
  /** The last committed entry that a Ready has returned. */
  #applying: number;
  #prevStatus: Status;
  #prevConfiguration: Configuration;
  #savedCommit: number;

  constructor(config: RaftConfig, stored: StoredState) {
    this.#node = new Node(optionsOf(config), stored, roles);
    this.#applying = this.#node.applied;
    this.#savedCommit = stored.hardState.commit;
    this.#prevStatus = { role: "follower", term: stored.hardState.term, leader: 0n };
    this.#prevConfiguration = this.#node.configuration;
  }

  get id(): bigint {
    return this.#node.id;
  }

  get status(): Status {
    const { role, term, leader } = this.#node;
    return { role: role.name, term, leader };
  }

  get configuration(): Configuration {
    return this.#node.configuration;
  }

  get commit(): number {
    return this.#node.commit;
  }

  get lastIndex(): number {
    return this.#node.log.last;
  }

  get isRemovalComplete(): boolean {
    return this.#node.isRemovalComplete;
  }

  get followers(): readonly FollowerStatus[] {
    return this.#leader?.tracker.status() ?? [];
  }

  tick(): void {
    this.#node.role.tick();
  }

  step(m: Message): void {
    const node = this.#node;
    // Forwarded requests and their responses have no term.
    if (m.type === "readIndexResponse") node.reads.push({ context: m.context, index: m.index });
    else if (m.type === "proposeRefused")
      node.refused.push({ context: m.context, reason: m.refusal });
    else if (m.term === 0) node.role.stepForwarded(m);
    else if (isVoteRequest(m)) handleVoteRequest(node, m);
    else if (m.term < node.term) this.#respondToStaleLeader(m);
    else {
      // Adopt a higher term, unless it comes from a granted pre-vote, which only echoes the term
      // that this member proposed.
      if (m.term > node.term && !(m.type === "preVoteResponse" && m.granted)) {
        node.becomeFollower(m.term, isFromLeader(m) ? m.from : 0n);
      }
      node.role.step(m);
    }
  }

  propose(datas: readonly Uint8Array[]): ProposeResult {
    return this.#node.role.propose(EntryType.normal, datas);
  }

  proposeConfChange(change: ConfChange): ProposeResult {
    return this.#node.role.propose(EntryType.confChange, [encodeConfChange(change)]);
  }

  readIndex(context: number, mode: ReadMode): boolean {
    return this.#node.role.readIndex(context, mode);
  }

  transferLeader(target: bigint): boolean {
    return this.#node.role.transferLeader(target);
  }

  campaign(): void {
    // Campaigning includes a self-vote, and no vote may be granted while the leader's lease may
    // still be valid.
    if (!this.#node.inLease) this.#node.campaign();
  }

  reportUnreachable(id: bigint): void {
    this.#leader?.reportUnreachable(id);
  }

  reportSnapshot(id: bigint, ok: boolean): void {
    this.#leader?.reportSnapshot(id, ok);
  }

  reportDurable(write: number): void {
    const node = this.#node;
    node.disk.markDurable(write);
    node.outbox.release();
    node.role.onDurable();
  }

  appliedTo(index: number): void {
    const node = this.#node;
    if (index > this.#applying)
      throw new RangeError(
        `entry ${index} can't be applied, those up to ${this.#applying} were handed out`,
      );
    node.applied = Math.max(node.applied, index);
    this.#trim();
  }

  compact(index: number): void {
    this.#node.compact(index);
  }

  snapshotMetaAt(index: number): SnapshotMeta | undefined {
    return this.#node.snapshotMetaAt(index);
  }

  retract(from: number): boolean {
    return this.#leader?.retract(from) ?? false;
  }

  ready(): Ready | undefined {
    const node = this.#node;
    node.role.flush();
    const { snapshot } = node;
    node.snapshot = undefined;
    const entries = this.#entriesToWrite();
    const hardState = this.#hardStateToWrite(entries.length > 0 || snapshot !== undefined);
    let write: number | undefined;
    if (hardState || entries.length > 0 || snapshot) {
      write = node.disk.submit(node.log.last);
      node.markHardStateSubmitted(write);
    }
    const messages = node.outbox.drain();
    const committed = this.#entriesToApply(snapshot);
    const reads = node.reads.length > 0 ? node.reads : noReads;
    if (reads.length > 0) node.reads = [];
    const refused = node.refused.length > 0 ? node.refused : noneRefused;
    if (refused.length > 0) node.refused = [];
    const status = this.#newStatus();
    const configuration =
      node.configuration === this.#prevConfiguration ? undefined : node.configuration;
    this.#prevConfiguration = node.configuration;
    const effects = messages.length + committed.length + reads.length + refused.length;
    const hasReady = write !== undefined || effects > 0 || status || configuration;
    return hasReady
      ? {
          messages,
          write,
          snapshot,
          hardState,
          entries,
          committed,
          reads,
          refused,
          status,
          configuration,
        }
      : undefined;
  }

  get #leader(): Leader | undefined {
    const { role } = this.#node;
    return role instanceof Leader ? role : undefined;
  }

  #entriesToWrite(): readonly Entry[] {
    const { log, disk } = this.#node;
    const from = Math.max(disk.submittedIndex, log.base.index) + 1;
    return from <= log.last ? log.slice(from, log.last) : noEntries;
  }

  /**
   * A new commit index alone triggers no write, but is saved with every other write. This ensures
   * that a member that stores a conf change also records that the previous conf change is
   * committed.
   */
  #hardStateToWrite(hasOtherWrites: boolean): HardState | undefined {
    const { term, vote, commit, hardStateDirty } = this.#node;
    if (!hardStateDirty && !(hasOtherWrites && commit !== this.#savedCommit)) return undefined;
    this.#savedCommit = commit;
    return { term, vote, commit };
  }

  #entriesToApply(snapshot: SnapshotMeta | undefined): readonly Entry[] {
    const { log, commit, disk, isHardStateDurable, configurationIndex } = this.#node;
    if (snapshot) this.#applying = snapshot.index;
    let to = Math.min(commit, disk.durableIndex);
    // Apply a conf change only once its commit is durable, because an observer may then shut down
    // the removed member.
    if (!isHardStateDurable && configurationIndex > this.#applying)
      to = Math.min(to, configurationIndex - 1);
    if (to <= this.#applying) return noEntries;
    const entries = log.slice(this.#applying + 1, to);
    this.#applying = to;
    return entries;
  }

  #newStatus(): Status | undefined {
    const { role, term, leader } = this.#node;
    const previous = this.#prevStatus;
    if (previous.term === term && previous.leader === leader && previous.role === role.name)
      return undefined;
    this.#prevStatus = this.status;
    return this.#prevStatus;
  }

  /**
   * Sends the current term to an outdated leader. Otherwise a member with a higher term could never
   * rejoin.
   */
  #respondToStaleLeader(m: Message): void {
    const { id, term } = this.#node;
    if (!isFromLeader(m)) return;
    this.#node.send({
      type: "heartbeatResponse",
      from: id,
      to: m.from,
      term,
      round: 0,
      sentAt: 0,
      promise: 0,
    });
  }

  /** Drops applied entries that no follower is likely to need. */
  #trim(): void {
    const { log, applied, options, configuration } = this.#node;
    const leader = this.#leader;
    const hasPeers = leader
      ? leader.tracker.size > 0
      : configuration.voters.length !== 1 || configuration.learners.length > 0;
    if (!hasPeers) {
      this.#node.compact(applied);
      return;
    }
    let to = Math.min(
      applied - options.catchUpEntries,
      (leader?.firstNeededIndex() ?? Infinity) - 1,
    );
    if (log.bytes > options.catchUpBytes) {
      // Trim below the limit, so that this does not run for every entry.
      let bytes = log.bytes - options.catchUpBytes * 0.75;
      for (let i = log.base.index + 1; i <= applied && bytes > 0; i++) {
        bytes -= bytesOf(log.at(i));
        to = Math.max(to, i);
      }
    } else if (to - log.base.index < options.catchUpEntries / 4) return;
    this.#node.compact(to);
  }
}

const isFromLeader = (m: Message): boolean =>
  m.type === "append" || m.type === "heartbeat" || m.type === "snapshot";
