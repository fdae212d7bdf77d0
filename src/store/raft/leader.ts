// The leader role: it appends proposals, replicates the log, and commits what a majority has
// stored.
import {
  applyConfChange,
  decodeConfChange,
  encodeConfChange,
  isJoint,
  isVoter,
} from "./configuration.ts";
import { EntryType, type ReadMode } from "./entry.ts";
import { bytesOf } from "./log.ts";
import type { AppendResponse, HeartbeatResponse, Message } from "./messages.ts";
import type { Node, ProposalKind } from "./node.ts";
import type { Progress } from "./progress.ts";
import { ReadIndexQueue, type ReadRequest } from "./reads.ts";
import { Replication } from "./replication.ts";
import { MemberRole } from "./role.ts";
import { Tracker } from "./tracker.ts";
import type { ProposeResult, Role } from "./types.ts";

const noData = new Uint8Array(0);
/** The empty conf change, which ends a joint configuration. */
const leaveJoint = encodeConfChange({ changes: [], transition: "auto", context: noData });

export class Leader extends MemberRole {
  readonly name: Role = "leader";
  readonly tracker: Tracker;
  readonly #replication: Replication;
  readonly #reads = new ReadIndexQueue();
  /**
   * The index of the last entry that may be a conf change. New conf changes are rejected until this
   * index is committed.
   */
  #pendingConfIndex: number;
  /** Bytes of entries that are not committed. */
  #uncommitted = 0;
  #sinceHeartbeat = 0;
  /** The target of a leadership transfer, or 0n. */
  #transferee = 0n;
  /**
   * A leader that is no longer a voter appends an empty entry, and steps down when that commits. A
   * majority has then durably recorded that the conf change is committed.
   */
  #stepDownIndex: number | undefined;
  /**
   * Set once TimeoutNow was sent. Its receiver may campaign at any time, so lease reads are unsafe.
   */
  #leaseRevoked = false;

  constructor(node: Node) {
    super(node);
    this.tracker = new Tracker(node.options, node.configuration, node.log.last + 1);
    this.#replication = new Replication(node);
    this.#pendingConfIndex = node.log.last;
    for (let i = node.commit + 1; i <= node.log.last; i++)
      this.#uncommitted += bytesOf(node.log.at(i));
    // A leader commits entries of earlier terms only together with one of its own term (section
    // 5.4.2 of the Raft paper).
    this.#append(EntryType.empty, noData);
    if (!isVoter(node.configuration, node.id)) this.#stepDownIndex = node.log.last;
  }

  override tick(): void {
    const { node } = this;
    const { electionTicks, heartbeatTicks } = node.options;
    if (++node.electionElapsed >= electionTicks) {
      node.electionElapsed = 0;
      this.#transferee = 0n;
      if (!this.tracker.checkQuorum()) {
        node.becomeFollower(node.term, 0n);
        return;
      }
    }
    if (++this.#sinceHeartbeat >= heartbeatTicks) this.#heartbeat();
  }

  step(m: Message): void {
    const follower = this.tracker.get(m.from);
    if (follower && m.term === this.node.term) follower.active = true;
    switch (m.type) {
      case "appendResponse":
        if (follower) this.#handleAppendResponse(follower, m);
        break;
      case "heartbeatResponse":
        if (follower) this.#handleHeartbeatResponse(follower, m);
    }
  }

  override stepForwarded(m: Message): void {
    switch (m.type) {
      case "propose": {
        const proposed = this.propose(m.kind, m.datas);
        if ("refused" in proposed) this.refuse(m, proposed.refused);
        break;
      }
      case "readIndex":
        this.#read(m);
        break;
      case "transferLeader":
        this.transferLeader(m.target);
    }
  }

  override propose(kind: ProposalKind, datas: readonly Uint8Array[]): ProposeResult {
    const { log, options, term } = this.node;
    if (this.#transferee !== 0n) return { refused: "transferring" };
    if (kind === EntryType.confChange) {
      const refused = this.#checkConfChange(datas);
      if (refused) return { refused };
    }
    let bytes = 0;
    for (const data of datas) bytes += data.length;
    // An oversized proposal is accepted if nothing is uncommitted, or it could never succeed.
    if (this.#uncommitted > 0 && this.#uncommitted + bytes > options.maxUncommittedBytes)
      return { refused: "too-much-uncommitted" };
    const at = { index: log.last + 1, term };
    for (const data of datas) this.#append(kind, data);
    return { at };
  }

  override readIndex(context: number, mode: ReadMode): boolean {
    this.#read({ from: this.node.id, context, mode });
    return true;
  }

  override transferLeader(target: bigint): boolean {
    const { node } = this;
    if (target === node.id) {
      this.#transferee = 0n;
      return true;
    }
    const follower = this.tracker.get(target);
    if (!follower || !node.configuration.voters.includes(target)) return false;
    if (this.#transferee === target) return true;
    this.#transferee = target;
    // The transfer must complete within an election timeout.
    node.electionElapsed = 0;
    this.#maybeSendTimeoutNow(follower);
    return true;
  }

  override onDurable(): void {
    this.#maybeCommit();
  }

  override onConfigurationChange(): void {
    const { node, tracker } = this;
    for (const removed of tracker.configure(node.configuration, node.log.last + 1))
      this.#replication.notifyRemoved(removed);
    if (this.#transferee !== 0n && !node.configuration.voters.includes(this.#transferee))
      this.#transferee = 0n;
    this.#stepDownIndex = undefined;
    if (isVoter(node.configuration, node.id)) return;
    this.#append(EntryType.empty, noData);
    this.#stepDownIndex = node.log.last;
  }

  override flush(): void {
    if (this.#reads.needsRound && this.#hasCommittedInTerm) {
      this.#reads.startRound(this.node.commit);
      this.#heartbeat();
      this.#confirmReads();
    }
    for (const p of this.tracker.all()) this.#replication.send(p);
    if (this.#stepDownIndex !== undefined && this.node.commit >= this.#stepDownIndex)
      this.#stepDown();
  }

  /**
   * Removes entries that were neither durable nor sent. Returns false if a follower may have them.
   */
  retract(from: number): boolean {
    const { node } = this;
    const { log, disk, term } = node;
    if (this.tracker.size > 0 || from <= node.commit || from <= disk.durableIndex) return false;
    for (let i = from; i <= log.last; i++) this.#uncommitted -= bytesOf(log.at(i));
    if (from > log.last) return true;
    log.truncate(from);
    disk.truncateFrom(from);
    // The failed write may have contained the hard state, so write the hard state again.
    node.hardStateDirty = true;
    this.#pendingConfIndex = Math.min(this.#pendingConfIndex, log.last);
    if (log.lastTerm !== term) this.#append(EntryType.empty, noData);
    return true;
  }

  /** The lowest log index still needed by a follower that is active or is receiving a snapshot. */
  firstNeededIndex(): number {
    let from = Infinity;
    for (const p of this.tracker.all()) {
      if (p.state === "snapshot") from = Math.min(from, p.pendingSnapshot + 1);
      else if (p.active) from = Math.min(from, p.match + 1);
    }
    return from;
  }

  reportUnreachable(id: bigint): void {
    const p = this.tracker.get(id);
    // In-flight appends are probably lost.
    if (p?.state === "replicate") p.becomeProbe(p.match + 1);
  }

  reportSnapshot(id: bigint, ok: boolean): void {
    const p = this.tracker.get(id);
    if (p?.state !== "snapshot") return;
    p.becomeProbe(ok ? Math.max(p.match, p.pendingSnapshot) + 1 : p.match + 1);
    // Pause until the follower acknowledges the snapshot or a heartbeat.
    p.probeSent = true;
  }

  get #hasCommittedInTerm(): boolean {
    return this.node.log.termAt(this.node.commit) === this.node.term;
  }

  #append(type: EntryType, data: Uint8Array): void {
    const { log, term } = this.node;
    const entry = { index: log.last + 1, term, type, data };
    log.append(entry);
    this.#uncommitted += bytesOf(entry);
    if (type === EntryType.confChange) this.#pendingConfIndex = entry.index;
  }

  #checkConfChange(datas: readonly Uint8Array[]): "change-pending" | "invalid-change" | undefined {
    const { commit, configuration } = this.node;
    if (commit < this.#pendingConfIndex || !this.#hasCommittedInTerm) return "change-pending";
    // This leader is about to step down. If it crashed, the others could not learn that a further
    // change was committed.
    if (this.#stepDownIndex !== undefined) return "change-pending";
    if (datas.length !== 1) return "invalid-change";
    try {
      const change = decodeConfChange(datas[0]!);
      if (isJoint(configuration) && change.changes.length > 0) return "change-pending";
      applyConfChange(configuration, change);
      return undefined;
    } catch (error) {
      if (error instanceof RangeError) return "invalid-change";
      throw error;
    }
  }

  #handleAppendResponse(p: Progress, m: AppendResponse): void {
    if (m.rejected) {
      p.recordRejection(m.index, this.node.log.findConflictByTerm(m.hintIndex, m.hintTerm).index);
      return;
    }
    const advanced = p.recordAck(m.index);
    if (p.state === "probe") p.becomeReplicate();
    // The follower may have caught up otherwise, for example from an older snapshot.
    else if (p.state === "snapshot" && p.match >= this.node.log.base.index) p.becomeReplicate();
    if (advanced) this.#maybeCommit();
    if (p.id === this.#transferee) this.#maybeSendTimeoutNow(p);
  }

  #handleHeartbeatResponse(p: Progress, m: HeartbeatResponse): void {
    p.probeSent = false;
    p.needsResend = p.match < this.node.log.last;
    // `m.promise` is the number of milliseconds for which the follower will not vote for another
    // member.
    p.leaseExpiry = Math.max(
      p.leaseExpiry,
      m.sentAt + m.promise * (1 - this.node.options.maxClockDrift),
    );
    p.readRound = Math.max(p.readRound, m.round);
    this.#confirmReads();
  }

  /**
   * Commits up to the highest index that is durable on a majority, if that entry is from the
   * current term (figure 8 of the Raft paper).
   */
  #maybeCommit(): void {
    const { node } = this;
    const { log, disk } = node;
    for (;;) {
      const index = this.tracker.quorumValue(disk.durableIndex, (p) => p.match);
      if (index <= node.commit || log.termAt(index) !== node.term) break;
      for (let i = node.commit + 1; i <= index; i++) this.#uncommitted -= bytesOf(log.at(i));
      node.commitTo(index);
    }
    const { configuration } = node;
    if (
      configuration.autoLeave &&
      isJoint(configuration) &&
      node.commit >= this.#pendingConfIndex &&
      this.#hasCommittedInTerm
    ) {
      this.#append(EntryType.confChange, leaveJoint);
    }
  }

  #heartbeat(): void {
    this.#sinceHeartbeat = 0;
    const { id, term, commit, options } = this.node;
    const sentAt = options.clock();
    const { round } = this.#reads;
    for (const p of this.tracker.all()) {
      this.node.send({
        type: "heartbeat",
        from: id,
        to: p.id,
        term,
        commit: Math.min(commit, p.match),
        round,
        sentAt,
      });
    }
  }

  #read({ from, context, mode }: ReadRequest): void {
    if (mode === "lease" && this.#hasCommittedInTerm && this.#holdsLease)
      this.#respondToRead({ from, context, mode }, this.node.commit);
    else this.#reads.add({ from, context, mode });
  }

  get #holdsLease(): boolean {
    // A non-voting leader holds no lease: a single remaining voter becomes the leader as soon as it
    // restarts.
    if (this.#leaseRevoked || this.#stepDownIndex !== undefined) return false;
    return this.node.options.clock() < this.tracker.quorumValue(Infinity, (p) => p.leaseExpiry);
  }

  #confirmReads(): void {
    const round = this.tracker.quorumValue(Infinity, (p) => p.readRound);
    const confirmed = this.#reads.takeConfirmed(round);
    if (confirmed)
      for (const request of confirmed.requests) this.#respondToRead(request, confirmed.index);
  }

  #respondToRead({ from, context }: ReadRequest, index: number): void {
    const { node } = this;
    if (from === node.id) node.reads.push({ context, index });
    else node.send({ type: "readIndexResponse", from: node.id, to: from, term: 0, context, index });
  }

  #maybeSendTimeoutNow({ id: to, match }: Progress): void {
    const { id, term, log } = this.node;
    if (match < log.last) return;
    this.#leaseRevoked = true;
    this.node.send({ type: "timeoutNow", from: id, to, term });
  }

  /**
   * Steps down after a conf change removed this member from the voters, and makes the most
   * up-to-date voter campaign immediately.
   */
  #stepDown(): void {
    this.node.notePeerCommit(this.node.commit);
    const successor = this.tracker.mostAdvanced();
    if (successor)
      this.node.send({
        type: "timeoutNow",
        from: this.node.id,
        to: successor.id,
        term: this.node.term,
      });
    this.node.becomeFollower(this.node.term, 0n);
  }
}
