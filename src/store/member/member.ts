// One member of an etcd cluster, like upstream's EtcdServer. It connects the state machine, the
// WAL, Raft and the peers, and runs lease expiry, pruning and snapshots.

import { withDefaults } from "../../api/options/settings.ts";
import type { StoreMember } from "../../client/etcd/store-client.ts";
import { type Logger, logger } from "../../platform/log.ts";
import { collectSmallHeap } from "../../platform/runtime/memory.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import type { AuthInfo } from "../auth/types.ts";
import type { RaftConsensus } from "../consensus/driver.ts";
import { ENVELOPE_SIZE } from "../consensus/envelope.ts";
import { LeaseExpirer } from "../lease/clock.ts";
import { generateLeaseId } from "../lease/id.ts";
import type { MemberChange } from "../membership/operations.ts";
import { encodeCommand } from "../model/codec.ts";
import type { Alarm, Command, ResultOf } from "../model/command.ts";
import type { ConsensusHost, ProposalCallbacks } from "../model/consensus.ts";
import { MemberMetrics } from "../model/metrics.ts";
import { Refused } from "../mvcc/errors.ts";
import { MEMBER_REMOVED_MESSAGE } from "../peer/identity.ts";
import type { Transport } from "../peer/transport.ts";
import type { Entry, SnapshotMeta } from "../raft/entry.ts";
import type { ConfChange, Status } from "../raft/types.ts";
import { Snapshots } from "../snapshot/snapshots.ts";
import { SnapshotTrigger } from "../snapshot/trigger.ts";
import { StateMachine } from "../state/machine.ts";
import type { Identity } from "../wal/format.ts";
import { checkLossMark, clearLossMark, writeLossMark } from "../wal/loss-mark.ts";
import type { Wal, WalError } from "../wal/wal.ts";
import { MembershipChanger } from "./changer.ts";
import { newZstdCompressor } from "./compression.ts";
import { MemberDisk } from "./disk.ts";
import { DiskFault } from "./disk-fault.ts";
import { IdleGc } from "./idle-gc.ts";
import { LeaseKeeper, revokeExpired } from "./lease-keeper.ts";
import { type OpenedMember, openMember } from "./open.ts";
import type { MemberOptions, ResolvedMemberOptions } from "./options.ts";
import { clearOrphanedAlarms } from "./orphaned-alarms.ts";
import { Quota } from "./quota.ts";
import { Removal } from "./removal.ts";
import { mayUseReserve } from "./reserve.ts";
import { storeOptions } from "./settings.ts";
import { memberStatuses } from "./status.ts";
import { VersionMonitor } from "./version-monitor.ts";
import { Watches } from "./watches.ts";

const VERSION_TIMEOUT = 2000;

export class Member implements ConsensusHost {
  readonly state = new StateMachine();
  readonly clock: Clock;
  readonly watches: Watches;
  readonly leaseExpirer: LeaseExpirer;
  readonly leaseKeeper: LeaseKeeper;
  readonly snapshots: Snapshots;
  readonly metrics: MemberMetrics;
  readonly #options: ResolvedMemberOptions;
  readonly #versionMonitor: VersionMonitor;
  readonly #changer: MembershipChanger;
  readonly #quota: Quota;
  readonly #disk: MemberDisk;
  readonly #log: Logger = logger("etcd");
  #wal!: Wal;
  #consensus!: RaftConsensus;
  #transport!: Transport;
  readonly #idleGc: IdleGc;
  #lock: { release(): void } | undefined;
  readonly snapshotTrigger: SnapshotTrigger;
  readonly #fault = new DiskFault(this);
  /** Seconds. */
  readonly #minLeaseTtl: number;
  #leading = false;
  /** The last known leader. */
  #leader = 0n;
  readonly #removal: Removal;
  #stopping: Promise<void> | undefined;
  /** Called when this member was removed from its cluster, and must stop. */
  onRemoved: () => void = () => {};
  #onFatalError: (error: Error) => void = () => {};
  /** Set if the log lacks entries that this member acknowledged. */
  #dataLoss: Error | undefined;
  /** Listeners that are called when the leader changes or is lost. */
  readonly leaderChangeListeners = new Set<() => void>();
  /** Listeners that are called when `consensus.isWithdrawn` changes. */
  readonly withdrawalListeners = new Set<() => void>();

  constructor(partialOptions: MemberOptions) {
    const options = { ...partialOptions, ...withDefaults(storeOptions, partialOptions) };
    this.#options = options;
    this.clock = options.clock ?? realClock;
    this.#idleGc = new IdleGc({
      churnBytes: () => this.#wal.bytesWritten + this.state.mvcc.counts.prunedBytes,
      hasWork: () => this.#consensus.pendingProposals > 0 || this.snapshots.isSaving,
      clock: this.clock,
    });
    const disk = new MemberDisk(this, options);
    this.#disk = disk;
    this.state.mvcc.compressor = options.compressor?.(disk) ?? newZstdCompressor(this.clock, disk);
    this.metrics = new MemberMetrics(options.slowApply);
    const { heartbeatInterval, electionTimeout } = options;
    // As in etcd, the minimum lease TTL is 1.5 election timeouts, rounded down to whole ticks and
    // then up to whole seconds.
    this.#minLeaseTtl = Math.ceil(
      (Math.floor((3 * Math.floor(electionTimeout / heartbeatInterval)) / 2) * heartbeatInterval) /
        1000,
    );
    this.snapshotTrigger = new SnapshotTrigger(options.snapshotCount);
    this.#quota = new Quota(this, options);
    this.watches = new Watches(this.state.mvcc);
    this.leaseExpirer = new LeaseExpirer(
      this.state.lessor,
      (id) => revokeExpired(this, id),
      this.clock,
    );
    this.leaseKeeper = new LeaseKeeper(this, this.leaseExpirer);
    this.#removal = new Removal(this, options.electionTimeout);
    this.#changer = new MembershipChanger(this, options);
    this.#versionMonitor = new VersionMonitor({
      clock: this.clock,
      state: this.state,
      localId: () => this.identity.memberId,
      versionOf: async (id) => {
        const peer = this.#transport.peer(id);
        if (!peer) throw new Refused("member-not-found");
        return (await peer.describe({}, { timeout: VERSION_TIMEOUT })).serverVersion;
      },
      setClusterVersion: (version) => this.propose({ type: "clusterVersion", version }),
    });
    this.snapshots = new Snapshots(`${options.dataDir}/snap`, this.state, this.metrics, this.clock);
    const { compactionBatchLimit, compactionSleepInterval } = this.#options;
    this.snapshots.pacing = {
      batchLimit: compactionBatchLimit,
      sleepInterval: compactionSleepInterval,
    };
  }

  /**
   * Called when a member of a multi-member cluster has a broken disk or has lost entries. The
   * others can serve while it restarts.
   */
  set onFatalError(listener: (error: Error) => void) {
    this.#onFatalError = listener;
    const earlierError = this.#dataLoss ?? this.#fault.fatalError;
    if (earlierError) listener(earlierError);
  }

  get onFatalError(): (error: Error) => void {
    return this.#onFatalError;
  }

  /** The backend quota in bytes. */
  get quota(): number {
    return this.#quota.bytes;
  }

  get identity(): Identity {
    return this.#wal.identity;
  }

  get consensus(): RaftConsensus {
    return this.#consensus;
  }

  /** Bytes written to the log. */
  get walBytes(): number {
    return this.#wal.bytesWritten;
  }

  get transport(): Transport {
    return this.#transport;
  }

  get running(): boolean {
    return this.#lock !== undefined && this.#stopping === undefined;
  }

  /** Whether this member was removed from its cluster. */
  get removed(): boolean {
    return this.#removal.hasStarted;
  }

  get isLearner(): boolean {
    return this.state.membership.isLearner(this.identity.memberId);
  }

  /** Returns every member's role and latency, as seen from this member. */
  members(): Promise<StoreMember[]> {
    return memberStatuses(this);
  }

  /** Where received snapshots are written. */
  get snapshotDir(): string {
    return this.snapshots.dir;
  }

  /** The replicated alarms, plus a local NOSPACE while the disk is full. */
  get alarms(): readonly Alarm[] {
    const { alarms } = this.state;
    const { memberId } = this.identity;
    if (!this.#fault.noSpace || alarms.some((a) => a.kind === "nospace" && a.memberId === memberId))
      return alarms;
    return [...alarms, { memberId, kind: "nospace" }];
  }

  /** The error message if the log cannot be written. */
  get failure(): string | undefined {
    if (this.#consensus?.isDiskHung) return "the disk does not finish a write to the WAL";
    return this.#fault.message ?? this.#dataLoss?.message;
  }

  /**
   * Loads or creates the data directory, and joins the cluster.
   *
   * @throws DirectoryLocked, CorruptFile, BootstrapError, a system error, or an Error if this
   *   member was removed
   */
  async open(): Promise<void> {
    const { dataDir, forceNewCluster } = this.#options;
    if (forceNewCluster) clearLossMark(dataDir);
    else checkLossMark(dataDir);
    const opened: OpenedMember = await openMember(this, this.#options);
    this.#lock = opened.lock;
    this.#wal = opened.wal;
    this.#transport = opened.transport;
    if (opened.wal.truncated)
      this.#log.warn("Truncated an incomplete WAL record left by a crash", {
        ...opened.wal.truncated,
      });
    this.watches.open();
    try {
      this.#consensus = opened.startRaft(this);
      if (this.#consensus.isSingleMember) await clearOrphanedAlarms(this);
      this.#disk.isServing = true;
      await opened.listenForPeers(this);
      if (this.#removal.isApplied) {
        await this.#removal.waitUntilSafeToStop();
        throw new Error(MEMBER_REMOVED_MESSAGE);
      }
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /**
   * Proposes a command, and resolves once it is durable on a majority and applied here. Rejects
   * with Refused.
   */
  propose<C extends Command>(command: C): Promise<ResultOf<C>> {
    return new Promise((resolve, reject) => this.submit(command, { resolve, reject }));
  }

  /** Like propose(), with callbacks instead of a promise. */
  submit<C extends Command>(command: C, callbacks: ProposalCallbacks<ResultOf<C>>): void {
    const error = this.#proposalError();
    if (error) return callbacks.reject(error);
    if (this.state.isHaltedByCorruption(command)) return callbacks.reject(new Refused("corrupt"));
    const data = encodeCommand(command, ENVELOPE_SIZE);
    if (this.#quota.isExceededBy(command, data.length - ENVELOPE_SIZE)) {
      const reject = (full: Refused) => callbacks.reject(full);
      return void this.#quota.raiseNoSpaceAlarm().then(reject, reject);
    }
    if (this.#quota.isRequestTooLarge(data.length - ENVELOPE_SIZE))
      return callbacks.reject(new Refused("request-too-large"));
    if (!mayUseReserve(command, this.#wal.reserveLeftAfter(data.length), this.state.mvcc))
      return callbacks.reject(new Refused("no-space"));
    this.#consensus.submit(command, data, callbacks);
  }

  /** Raises or clears an alarm. Clearing NOSPACE also allows writes to a full disk again. */
  async alarm(raise: boolean, alarm: Alarm, authInfo?: AuthInfo): Promise<boolean> {
    const clearedLocally = !raise && alarm.kind === "nospace" && this.#fault.clearNoSpace();
    return (
      (await this.propose({ type: "alarm", authInfo, raise, alarm })).changed || clearedLocally
    );
  }

  /**
   * Grants a lease. The TTL is raised to outlast an election. An ID of 0n lets the store choose
   * one.
   */
  grantLease(
    ttl: number,
    id: bigint,
    authInfo?: AuthInfo,
  ): Promise<ResultOf<Command & { type: "leaseGrant" }>> {
    return this.propose({
      type: "leaseGrant",
      authInfo,
      id: id || generateLeaseId(this.state.lessor),
      ttl: Math.max(this.#minLeaseTtl, Math.ceil(ttl)),
    });
  }

  async compact(
    revision: number,
    physical = false,
    authInfo?: AuthInfo,
  ): Promise<{ revision: number }> {
    // There is nothing to compact below the first revision.
    if (revision <= 0) throw new Refused("compacted");
    const answer = await this.propose({ type: "compact", authInfo, revision });
    if (physical) await this.snapshots.waitForPruning();
    return answer;
  }

  /**
   * Changes the membership through the leader, and resolves once it is applied here. Rejects with
   * Refused.
   */
  changeMembership(change: MemberChange): Promise<{ id: bigint }> {
    return this.#changer.change(change);
  }

  /** The leader's side of changeMembership(). */
  async changeMembers(change: MemberChange): Promise<{ id: bigint; index: number }> {
    const error = this.#proposalError();
    if (error) throw error;
    return this.#changer.changeAsLeader(change);
  }

  renewAsLeader(id: bigint): Promise<number> {
    return this.leaseKeeper.renewAsLeader(id);
  }

  remainingAsLeader(id: bigint): Promise<number> {
    return this.leaseKeeper.remainingAsLeader(id);
  }

  onPeerStopping(id: bigint): void {
    this.#transport.onPeerStopping(id);
    this.#consensus.abortTransferTo(id);
  }

  /** Writes a snapshot now, and releases the WAL segments that the snapshot covers. */
  async snapshot(): Promise<void> {
    this.snapshotTrigger.reset(this.state.index);
    const { meta } = await this.snapshots.save();
    this.snapshotTrigger.recordSnapshot(this.state.mvcc.size);
    await this.#wal.removeSegmentsUpTo(meta.index);
  }

  /** Releases the memory and the WAL segments of compacted history. */
  async defragment(): Promise<void> {
    await this.snapshot();
    this.state.mvcc.defragment();
    collectSmallHeap();
  }

  /** Prevents pruning of compacted history until the result is disposed. */
  holdHistory(): Promise<Disposable> {
    return this.snapshots.blockPruning();
  }

  // The following methods implement Host.

  apply(entry: Entry, command: Command): unknown {
    this.snapshotTrigger.recordEntry(entry.data.length);
    const now = this.clock.elapsed();
    this.metrics.startApply(now);
    const answer = this.state.apply(entry.index, entry.term, command, now);
    if (command.type === "compact") this.snapshots.prune();
    else if (command.type === "leaseGrant")
      this.metrics.leaseTtl.observe((answer as ResultOf<typeof command>).ttl);
    else if (command.type === "memberUpdate")
      this.#transport.configure(this.state.membership.members);
    return answer;
  }

  applyConfChange(entry: Entry, change: ConfChange): void {
    this.state.membership.apply(change);
    this.state.advance(entry.index, entry.term);
    this.#transport.configure(this.state.membership.members);
    if (this.#removal.isApplied) this.#removal.stopWhenSafe();
    else if (this.#leading) void clearOrphanedAlarms(this);
  }

  applyEmpty(entry: Entry): void {
    this.state.advance(entry.index, entry.term);
    // Each leader begins its term with an empty entry.
    if (this.#leading) void clearOrphanedAlarms(this);
  }

  onBatchApplied(): void {
    this.metrics.finishApply(this.clock.elapsed());
    this.watches.publish();
    this.leaseExpirer.reschedule();
    this.#idleGc.scheduleCheck();
    if (
      this.snapshots.isSaving ||
      !this.snapshotTrigger.isDue(this.state.index, this.state.mvcc.size)
    )
      return;
    // A failure loses nothing, because the log is kept. The next attempt follows after the usual
    // interval.
    this.snapshot().catch((error) => {
      this.#log.error("Failed to save snapshot", error);
    });
  }

  async installSnapshot(meta: SnapshotMeta): Promise<void> {
    this.metrics.installingSnapshot = 1;
    await this.snapshots.install(meta).finally(() => {
      this.metrics.installingSnapshot = 0;
    });
    this.snapshotTrigger.reset(meta.index);
    this.snapshotTrigger.recordSnapshot(this.state.mvcc.size);
    this.#transport.configure(this.state.membership.members);
    this.watches.resyncAll();
    this.#log.info("Installed snapshot from leader", {
      index: meta.index,
      revision: this.state.mvcc.revision,
    });
    if (this.#removal.isApplied) this.#removal.stopWhenSafe();
  }

  onStatusChange({ role, term, leader }: Status): void {
    this.#log.info("Raft state changed", { role, term, leader: leader.toString(16) }, 2);
    const isLeader = role === "leader";
    if (leader !== 0n && leader !== this.#leader) {
      this.#leader = leader;
      this.metrics.leaderChanges++;
    }
    if (isLeader && !this.#leading) {
      // As in etcd, clients get an election timeout to find the new leader.
      this.state.lessor.renewAll(this.clock.elapsed() + this.#options.electionTimeout);
      this.leaseExpirer.start();
      this.#versionMonitor.start();
    } else if (!isLeader) {
      this.leaseExpirer.stop();
      this.#versionMonitor.stop();
    }
    this.#leading = isLeader;
    for (const listener of this.leaderChangeListeners) listener();
  }

  onWriteFailed(error: WalError): void {
    this.#fault.onWriteFailed(error);
  }

  onWithdrawalChange(isWithdrawn: boolean): void {
    if (isWithdrawn)
      this.#log.warn("Leaving clients to the other members until the disk works again", {
        err: this.failure,
      });
    else this.#log.info("The disk works again; serving clients");
    for (const listener of this.withdrawalListeners) listener();
  }

  onDataLoss(acknowledged: number, last: number): void {
    const error = new Error(
      `tocommit(${acknowledged}) is out of range [lastIndex(${last})]: this member acknowledged entries that are no longer in its log. Was its data directory lost, or replaced by an older copy? Remove the member and add it again`,
    );
    this.#log.error("Raft log was corrupted, truncated, or lost", error);
    writeLossMark(this.#options.dataDir, error.message);
    this.#dataLoss = error;
    this.onFatalError(error);
  }

  onWriteSucceeded(): void {
    this.#fault.onWriteSucceeded();
  }

  onRemovalComplete(): void {
    this.#removal.finishWaiting();
  }

  /** Called when another member reports that this one was removed. */
  onRemovalReported(peerId: bigint): void {
    this.#removal.confirm(peerId);
  }

  /** Announces the shutdown, so that no peer transfers leadership to this member. */
  announceStop(): void {
    if (this.running) this.#transport.announceStop();
  }

  /** Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    this.#idleGc.stop();
    this.#removal.finishWaiting();
    if (!this.#lock) return;
    this.#transport.announceStop();
    this.leaseExpirer.stop();
    this.#versionMonitor.stop();
    await this.#consensus?.transferLeadershipBeforeStop();
    await this.#consensus?.stop();
    this.watches.close(new Refused("unavailable"));
    await this.#transport.close();
    await this.snapshots.idle();
    this.state.mvcc.compressor?.close();
    this.#wal.close();
    await this.#wal.idle();
    this.#lock.release();
  }

  /** Returns an error if this member cannot accept proposals. */
  #proposalError(): Refused | undefined {
    return this.running ? this.#fault.writeError : new Refused("unavailable");
  }
}
