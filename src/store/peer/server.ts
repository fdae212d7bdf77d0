// Serves the Raft and Peer services on the peer port.

import type { Clock } from "../../platform/time/clock.ts";
import { runCooperatively } from "../../platform/time/steps.ts";
import { Peer } from "../../rpc/gen/kubun/store/member_pb.ts";
import { Raft } from "../../rpc/gen/kubun/store/raft_pb.ts";
import { Code, type HandlerContext, RpcError } from "../../rpc/model/types.ts";
import { createRpcServer, type RpcListener, raw, service } from "../../rpc/server.ts";
import type { RaftConsensus } from "../consensus/driver.ts";
import type { MemberChange } from "../membership/operations.ts";
import { listenAt } from "../model/listen-error.ts";
import type { MemberMetrics } from "../model/metrics.ts";
import { logRejectedConnection } from "../model/rejected.ts";
import { rpcError } from "../model/rpc-errors.ts";
import { VERSION } from "../model/version.ts";
import { decodeMessages } from "../raft/wire.ts";
import type { StateMachine } from "../state/machine.ts";
import type { Identity } from "../wal/format.ts";
import { checkAddress, checkCertificate } from "./certificate.ts";
import { callerUrls, checkIdentity, URLS_ARE_CURRENT_HEADER } from "./identity.ts";
import { receiveSnapshot } from "./snapshot.ts";
import type { PeerOptions, Transport } from "./transport.ts";

/** The subset of Member that the peer RPC handlers use. */
export interface PeerHost {
  readonly clock: Clock;
  readonly identity: Identity;
  readonly state: StateMachine;
  readonly consensus: RaftConsensus;
  readonly metrics: MemberMetrics;
  readonly transport: Pick<Transport, "recordCaller">;
  /** Where received snapshots are written. */
  readonly snapshotDir: string;
  holdHistory(): Promise<Disposable>;
  /** Changes the membership on the leader. Rejects with Refused. */
  changeMembers(change: MemberChange): Promise<{ id: bigint; index: number }>;
  /** Resolves with the new TTL in seconds, or 0 if the lease is gone. Rejects with Refused. */
  renewAsLeader(id: bigint): Promise<number>;
  /**
   * Returns a lease's remaining TTL in seconds, or -1 if it does not exist. Throws Refused on a
   * follower.
   */
  remainingAsLeader(id: bigint): Promise<number>;
  /** Why the log cannot be written. */
  readonly failure: string | undefined;
  /** Another member is about to stop. */
  onPeerStopping(id: bigint): void;
}

const kinds = ["add", "addLearner", "promote", "remove", "update"] as const;
const MAX_MESSAGE = 512 * 1024 * 1024;

export async function servePeers(
  host: PeerHost,
  { listen, tls, allowedCertificates, refusal, reusePort }: PeerOptions,
): Promise<RpcListener[]> {
  const check = (context: HandlerContext) => {
    checkCertificate(context, allowedCertificates);
    return checkIdentity(context, host.identity, (id) => host.state.membership.wasRemoved(id));
  };
  /** Runs a handler after checking the caller's certificate and identity. */
  const authenticated = async <T>(
    context: HandlerContext,
    run: (from: bigint) => T | Promise<T>,
  ): Promise<T> => {
    if (allowedCertificates?.verifyPeerAddress) await checkAddress(context);
    const from = check(context);
    try {
      return await run(from);
    } catch (error) {
      throw rpcError(error);
    }
  };
  const recordCaller = (context: HandlerContext) => {
    const from = check(context);
    host.transport.recordCaller(
      from,
      callerUrls(context),
      context.requestHeaders.get(URLS_ARE_CURRENT_HEADER) === "true",
    );
    return from;
  };
  const raft = service(Raft, {
    send: raw((call) => {
      let from: bigint | undefined;
      let admission: "pending" | "admitted" | Error = allowedCertificates?.verifyPeerAddress
        ? "pending"
        : "admitted";
      if (admission === "pending")
        checkAddress(call).then(
          () => (admission = "admitted"),
          (error: Error) => (admission = error),
        );
      return {
        message(bytes) {
          if (admission instanceof Error) throw admission;
          // Drop messages while the certificate's address check, which may need DNS, is pending.
          // Raft tolerates message loss.
          if (admission === "pending") return;
          from ??= recordCaller(call);
          host.metrics.addReceivedBytes(from, bytes.length);
          const messages = decodeMessages(bytes);
          for (const m of messages)
            if (m.from !== from)
              throw new RpcError(Code.InvalidArgument, "a message is from another member");
          host.consensus.step(messages);
        },
        requestsEnd() {
          call.send(new Uint8Array(0));
          call.end();
        },
        canceled() {
          if (from !== undefined)
            host.metrics.peers.receiveFailures.inc(1, { From: from.toString(16) });
        },
      };
    }),
    installSnapshot: (chunks, context) =>
      authenticated(context, async (from) => {
        const { metrics } = host;
        const { save, fsync } = metrics.receivedSnapshots;
        const receive = () => receiveSnapshot(host.snapshotDir, host.identity, chunks, fsync);
        host.consensus.step([
          await metrics.peers.measureSnapshotReceive(from, () => metrics.timed(save, receive)),
        ]);
        return {};
      }),
  });
  const peer = service(Peer, {
    // `describe` skips the identity check, because a joining member does not know the cluster ID
    // yet.
    describe: async (_, context) => {
      if (allowedCertificates?.verifyPeerAddress) await checkAddress(context);
      checkCertificate(context, allowedCertificates);
      if (host.consensus.isWithdrawn)
        throw new RpcError(Code.ResourceExhausted, host.failure ?? "its disk has failed");
      const { membership, index } = host.state;
      return {
        ...host.identity,
        members: membership.members.map((m) => ({
          id: m.id,
          name: m.name,
          peerUrls: [...m.peerUrls],
          clientUrls: [...m.clientUrls],
          isLearner: membership.isLearner(m.id),
        })),
        serverVersion: VERSION,
        clusterVersion: membership.version ?? "",
        index: BigInt(index),
      };
    },
    changeMembers: ({ kind, id, peerUrls }, context) =>
      authenticated(context, async () => {
        const done = await host.changeMembers({ kind: kinds[kind]!, id, peerUrls });
        return { id: done.id, index: BigInt(done.index) };
      }),
    renewLease: ({ id }, context) =>
      authenticated(context, async () => ({ ttl: BigInt(await host.renewAsLeader(id)) })),
    reportStopping: (_, context) =>
      authenticated(context, () => {
        host.onPeerStopping(check(context));
        return {};
      }),
    leaseTimeToLive: ({ id }, context) =>
      authenticated(context, async () => ({ ttl: BigInt(await host.remainingAsLeader(id)) })),
    hashKV: ({ revision }, context) =>
      authenticated(context, async () => {
        const { hashKv } = await import("../backend/hash.ts");
        using _hold = await host.holdHistory();
        const hash = await runCooperatively(hashKv(host.state.mvcc, Number(revision)));
        return {
          hash: hash.hash,
          compactRevision: BigInt(hash.compactRevision),
          revision: BigInt(hash.revision),
        };
      }),
  });
  // Peers may ping as often as their timeouts require.
  const pings = { minInterval: 0, withoutStreams: true };
  const server = createRpcServer({
    services: [raft, peer],
    clock: host.clock,
    tls,
    refusal,
    reusePort,
    pings,
    maxReceiveSize: MAX_MESSAGE,
    handshakeFailed: logRejectedConnection,
  });
  return listenAt(server, "peer", listen);
}
