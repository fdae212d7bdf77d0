// Opens a member from its data directory, or bootstraps it from its options if that is empty.

import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { bootTime } from "../../platform/boot-time.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { runCooperatively, startupSlices } from "../../platform/time/steps.ts";
import { RaftConsensus } from "../consensus/driver.ts";
import { Replay } from "../consensus/replay.ts";
import {
  checkInitialCluster,
  checkTimeouts,
  type NewCluster,
  newCluster,
  parseInitialCluster,
} from "../membership/bootstrap.ts";
import { encodeBaseRecord } from "../membership/members.ts";
import type { ConsensusHost } from "../model/consensus.ts";
import type { MemberMetrics } from "../model/metrics.ts";
import type { JoinResult } from "../peer/join.ts";
import type { PeerHost } from "../peer/server.ts";
import { Transport, type TransportEvents } from "../peer/transport.ts";
import { emptyConfiguration } from "../raft/configuration.ts";
import { Raft } from "../raft/raft.ts";
import type { StoredState } from "../raft/types.ts";
import { isReadable, type Snapshots } from "../snapshot/snapshots.ts";
import type { SnapshotTrigger } from "../snapshot/trigger.ts";
import type { StateMachine } from "../state/machine.ts";
import { endMarkFile } from "../wal/end-mark.ts";
import {
  BASE_RECORD,
  CorruptFile,
  type Entry,
  type HardState,
  type Identity,
  IncompleteLog,
} from "../wal/format.ts";
import { lockDirectory } from "../wal/lock.ts";
import { Wal, type WalOptions } from "../wal/wal.ts";
import { DEFAULT_PEER_URL } from "./cluster-options.ts";
import { checkNeverHadLog, isUnusedRestore, recoveryHint } from "./missing-data.ts";
import { type ResolvedMemberOptions, walDirOf } from "./options.ts";

/** The subset of Member that `openMember` initializes or calls. */
interface MemberParts {
  readonly clock: Clock;
  readonly state: StateMachine;
  readonly snapshots: Snapshots;
  readonly snapshotTrigger: SnapshotTrigger;
  readonly metrics: MemberMetrics;
  /** Available after startRaft(). */
  readonly consensus: RaftConsensus;
  onRemovalReported(peerId: bigint): void;
}

export interface OpenedMember {
  readonly lock: { release(): void };
  readonly wal: Wal;
  readonly transport: Transport;
  /** Starts Raft. */
  startRaft(host: ConsensusHost): RaftConsensus;
  /** Starts the peer listeners, if any are configured. */
  listenForPeers(member: PeerHost): Promise<void>;
}

/** Where a new cluster's log begins; see raft/configuration.ts. */
const firstPosition = { index: 1, term: 1 } as const;

/** A member's log, once its state is loaded. */
interface OpenedLog {
  readonly wal: Wal;
  /** Raft's state, unless that begins at the state machine's index. */
  readonly stored?: StoredState;
  /** The peers that a joining member was told of. */
  readonly peers?: JoinResult["members"];
}

export async function openMember(
  member: MemberParts,
  options: ResolvedMemberOptions,
): Promise<OpenedMember> {
  const { dataDir } = options;
  checkTimeouts(options.heartbeatInterval, options.electionTimeout);
  rejectUpstreamDataDir(dataDir);
  const isRestored = isUnusedRestore(dataDir);
  const lock = lockAll(options.walDir ? [dataDir, options.walDir] : [dataDir]);
  try {
    await member.snapshots.load();
    member.snapshotTrigger.reset(member.state.index);
    member.snapshotTrigger.recordSnapshot(member.state.mvcc.size);
    const log = await openLog(member, options, isRestored);
    member.state.auth.dropTokensUpTo(log.wal.lastIndex);
    const peers = await findPeers(member.state, options, log);
    const transport = newTransport(member, options, log.wal.identity);
    return {
      lock,
      wal: log.wal,
      transport,
      startRaft(host) {
        const raft = newRaft(member, options, log);
        transport.configure(peers);
        return new RaftConsensus(raft, log.wal, member.state.index, host, transport, {
          tickMillis: options.heartbeatInterval,
          electionMillis: options.electionTimeout,
          readMode: options.leaseReads ? "lease" : "quorum",
          clock: member.clock,
        });
      },
      async listenForPeers(member) {
        if (!options.peer || options.peer.listen.length === 0) return;
        const { servePeers } = await import("../peer/server.ts");
        transport.listeners = await servePeers(member, options.peer);
      },
    };
  } catch (error) {
    lock.release();
    if (error instanceof CorruptFile || error instanceof IncompleteLog)
      error.message += recoveryHint(options, member.state);
    throw error;
  }
}

async function openLog(
  member: MemberParts,
  options: ResolvedMemberOptions,
  isRestored: boolean,
): Promise<OpenedLog> {
  if (Wal.exists(walDirOf(options))) return openExistingLog(member, options);
  checkNeverHadLog(options, member.state, isRestored);
  return options.initialClusterState === "existing"
    ? joinExistingCluster(member, options)
    : startNewCluster(member, options);
}

async function openExistingLog(
  member: MemberParts,
  options: ResolvedMemberOptions,
): Promise<OpenedLog> {
  const { state } = member;
  const { wal, replay } = await openWal(member, options, () => {
    throw new IncompleteLog(`${walDirOf(options)}: the log was removed during the start`);
  });
  if (options.forceNewCluster) {
    replay.commitAll();
    return becomeOnlyMember(member, options, wal);
  }
  // A WAL from 0.1.0 or earlier records no membership, so assume a single-member cluster.
  if (state.membership.size === 0 && (state.index > 0 || wal.version === 1))
    return becomeOnlyMember(member, options, wal);
  return { wal, stored: replay.storedState() };
}

async function joinExistingCluster(
  member: MemberParts,
  options: ResolvedMemberOptions,
): Promise<OpenedLog> {
  const { identity, members } = await askToJoin(options);
  const { wal } = await openWal(member, options, () => identity);
  return options.forceNewCluster ? becomeOnlyMember(member, options, wal) : { wal, peers: members };
}

/** Starts from nothing, or from a restored snapshot. */
async function startNewCluster(
  member: MemberParts,
  options: ResolvedMemberOptions,
): Promise<OpenedLog> {
  const { state, snapshots } = member;
  const { clusterId, memberId, membership } = await describeNewCluster(options);
  const { wal } = await openWal(member, options, () => ({
    clusterId,
    memberId,
    ...(state.index === 0 ? initialWalRecords(membership) : {}),
  }));
  if (state.membership.size === 0) {
    // A restored snapshot has no membership, and a newly written base record is not replayed.
    state.membership.restore(membership);
    if (state.index === 0) state.advance(firstPosition.index, firstPosition.term);
  }
  if (options.forceNewCluster) return becomeOnlyMember(member, options, wal);
  if (snapshots.newest) await saveMembership(member, wal);
  return { wal };
}

/** Removes every other member. */
async function becomeOnlyMember(
  member: MemberParts,
  { name, peerUrls = [DEFAULT_PEER_URL] }: ResolvedMemberOptions,
  wal: Wal,
): Promise<OpenedLog> {
  const { membership } = member.state;
  const { memberId } = wal.identity;
  membership.restore({
    members: [membership.get(memberId) ?? { id: memberId, name, peerUrls, clientUrls: [] }],
    removed: membership.members.map(({ id }) => id).filter((id) => id !== memberId),
    configuration: { ...emptyConfiguration, voters: [memberId] },
    version: membership.version,
  });
  await saveMembership(member, wal);
  return { wal };
}

/** Saves a membership that is not in the log in a snapshot, for restarts and joining members. */
async function saveMembership({ state, snapshots }: MemberParts, wal: Wal): Promise<void> {
  if (state.index === 0) state.advance(firstPosition.index, firstPosition.term);
  await snapshots.save();
  // Drop the entries before the snapshot, so that joining members receive the snapshot and its
  // membership instead.
  wal.resetToSnapshot(state.index, {
    term: Math.max(state.term, wal.hardState.term),
    vote: 0n,
    commit: state.index,
  });
}

/** Opens or creates the WAL, and applies its committed entries. */
async function openWal(
  { state, snapshotTrigger, clock, metrics }: MemberParts,
  options: ResolvedMemberOptions,
  create: WalOptions["create"],
): Promise<{ wal: Wal; replay: Replay }> {
  const replay = new Replay(state, snapshotTrigger, clock.elapsed(), options.catchUpEntries);
  const steps = Wal.openInSteps(walDirOf(options), {
    segmentBytes: options.segmentBytes,
    unsafeNoFsync: options.unsafeNoFsync,
    snapshotIndex: state.index,
    endMark: endMarkFile(options.dataDir),
    onSync: (milliseconds) => metrics.walFsync.observe(milliseconds / 1000),
    create,
    visit: replay,
  });
  return { wal: await runCooperatively(steps, startupSlices()), replay };
}

async function findPeers(
  { membership }: StateMachine,
  options: ResolvedMemberOptions,
  log: OpenedLog,
): Promise<JoinResult["members"]> {
  if (membership.size > 0) return membership.members;
  // A member that joined but never heard from the leader must fetch its peers again.
  return log.peers ?? (await askToJoin(options)).members;
}

function newTransport(
  member: MemberParts,
  { peer, electionTimeout }: ResolvedMemberOptions,
  identity: Identity,
): Transport {
  const { state, snapshots, metrics, clock } = member;
  const events: TransportEvents = {
    onProposalUnsent: (message) => member.consensus.requeueUnsent(message),
    onUnreachable: (id) => member.consensus?.reportUnreachable(id),
    snapshotSent: (id, ok) => member.consensus.reportSnapshot(id, ok),
    snapshotFailed: (id, error) =>
      logger("etcd").warn("Failed to send snapshot to peer", {
        peer: id.toString(16),
        error: String(error),
      }),
    onRemovalReported: (peerId) => member.onRemovalReported(peerId),
    wasRemoved: (id) => state.membership.wasRemoved(id),
    async snapshot() {
      const { newest } = snapshots;
      // The log must still contain the entries after the snapshot.
      const isRecent = newest && member.consensus.snapshotMetaAt(newest.meta.index);
      if (isRecent && (await isReadable(newest))) return newest;
      return snapshots.save().catch((error: unknown) => {
        // Another member's disk may do better.
        member.consensus.stepDown();
        throw error;
      });
    },
  };
  const transport = new Transport(
    identity,
    peer?.clientTls,
    electionTimeout,
    events,
    metrics.peers,
    clock,
  );
  transport.currentUrls = peer?.currentUrls;
  transport.allowedUrls = peer?.allowedUrls;
  return transport;
}

function newRaft(
  { state, clock }: MemberParts,
  { heartbeatInterval, electionTimeout, catchUpEntries }: ResolvedMemberOptions,
  { wal, stored }: OpenedLog,
): Raft {
  const { hardState } = wal;
  const { index, term, membership } = state;
  return new Raft(
    {
      id: wal.identity.memberId,
      random: Math.random,
      // A leader's lease must also expire while the machine is suspended, which the real clock does
      // not count.
      clock: clock === realClock ? bootTime : () => clock.elapsed(),
      electionTicks: Math.round(electionTimeout / heartbeatInterval),
      tickMillis: heartbeatInterval,
      catchUpEntries,
    },
    stored ?? {
      hardState: { ...hardState, commit: Math.max(hardState.commit, index) },
      base: { index, term, configuration: membership.configuration },
      entries: [],
    },
  );
}

/** Parses and checks --initial-cluster. */
function initialClusterOf(options: ResolvedMemberOptions): ReturnType<typeof parseInitialCluster> {
  const { name, peerUrls = [DEFAULT_PEER_URL] } = options;
  const cluster = parseInitialCluster(
    options.initialCluster ?? peerUrls.map((url) => `${name}=${url}`).join(),
  );
  checkInitialCluster(name, peerUrls, cluster);
  return cluster;
}

async function askToJoin(options: ResolvedMemberOptions): Promise<JoinResult> {
  const { name, peer, clock } = options;
  const cluster = initialClusterOf(options);
  const { joinCluster } = await import("../peer/join.ts");
  return joinCluster(name, cluster, { tls: peer?.clientTls, clock });
}

async function describeNewCluster(options: ResolvedMemberOptions): Promise<NewCluster> {
  const { name, initialClusterToken, peer, clock } = options;
  const cluster = initialClusterOf(options);
  const created = newCluster(name, cluster, initialClusterToken);
  if (cluster.size > 1) {
    const { checkNotBootstrapped } = await import("../peer/join.ts");
    await checkNotBootstrapped(name, created.memberId, cluster, { tls: peer?.clientTls, clock });
  }
  return created;
}

function initialWalRecords(membership: NewCluster["membership"]): {
  base: Entry;
  hardState: HardState;
} {
  const base: Entry = { ...firstPosition, type: BASE_RECORD, data: encodeBaseRecord(membership) };
  return { base, hardState: { term: firstPosition.term, vote: 0n, commit: firstPosition.index } };
}

/** Creates and locks all directories, or locks none. Throws DirectoryLocked. */
function lockAll(directories: readonly string[]): { release(): void } {
  const locks: { release(): void }[] = [];
  const release = () => {
    for (const lock of locks) lock.release();
  };
  try {
    for (const dir of directories) {
      mkdirSync(dir, { recursive: true, mode: 0o700 });
      locks.push(lockDirectory(dir));
    }
  } catch (error) {
    release();
    throw error;
  }
  return { release };
}

function rejectUpstreamDataDir(dataDir: string): void {
  if (existsSync(dataDir) && readdirSync(dataDir).includes("member")) {
    throw new Error(
      `${dataDir} is the data directory of upstream etcd, whose files kubun cannot read; take a snapshot of that etcd ` +
        "('etcdctl snapshot save FILE') and restore it ('kubun etcd snapshot restore FILE --data-dir=DIR')",
    );
  }
}
