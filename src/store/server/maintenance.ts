import { runCooperatively } from "../../platform/time/steps.ts";
import { AlarmRequest_AlarmAction, AlarmType, Maintenance } from "../../rpc/gen/etcd/rpc_pb.ts";
import { service } from "../../rpc/model/service.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import type { Alarm, AlarmKind } from "../model/command.ts";
import { withRpcErrors } from "../model/rpc-errors.ts";
import { VERSION } from "../model/version.ts";
import { Refused } from "../mvcc/errors.ts";
import { header, type ServerContext } from "./context.ts";
import { downgrade } from "./downgrade.ts";
import { localMemberOf, snapshotMethod } from "./snapshot.ts";

const kinds: Partial<Record<AlarmType, AlarmKind>> = {
  [AlarmType.NOSPACE]: "nospace",
  [AlarmType.CORRUPT]: "corrupt",
};
const types: Record<AlarmKind, AlarmType> = {
  nospace: AlarmType.NOSPACE,
  corrupt: AlarmType.CORRUPT,
};
const message = ({ memberId, kind }: Alarm) => ({ memberID: memberId, alarm: types[kind] });

export function maintenanceService(context: ServerContext) {
  const { member, authenticator } = context;

  return service(Maintenance, {
    status: () => {
      const { state } = member;
      const errors = member.alarms.map(
        (a) => `memberID:${a.memberId} alarm:${AlarmType[types[a.kind]]} `,
      );
      if (member.failure) errors.push(member.failure);
      if (member.consensus.leader === 0n) errors.unshift(new Refused("no-leader").message);
      return {
        header: header(context),
        version: VERSION,
        dbSize: BigInt(state.size),
        dbSizeInUse: BigInt(state.sizeInUse),
        dbSizeQuota: BigInt(member.quota),
        leader: member.consensus.leader,
        raftIndex: BigInt(member.consensus.committedIndex),
        raftTerm: BigInt(member.consensus.term),
        raftAppliedIndex: BigInt(state.index),
        errors,
        isLearner: member.isLearner,
        storageVersion: state.clusterVersion,
        downgradeInfo: {
          enabled: state.downgradeTarget !== "",
          targetVersion: state.downgradeTarget,
        },
      };
    },

    alarm: (r, call) =>
      withRpcErrors(async () => {
        if (r.action === AlarmRequest_AlarmAction.GET) {
          await member.consensus.readBarrier();
          const wanted = kinds[r.alarm];
          // The request's member ID is ignored.
          const alarms = member.alarms.filter((a) => !wanted || a.kind === wanted);
          return { header: header(context), alarms: alarms.map(message) };
        }
        const raise = r.action === AlarmRequest_AlarmAction.ACTIVATE;
        if (!raise && r.action !== AlarmRequest_AlarmAction.DEACTIVATE)
          throw new RpcError(Code.InvalidArgument, `etcdserver: unknown alarm action ${r.action}`);
        const kind = kinds[r.alarm];
        if (!kind) return { header: header(context) };
        const alarm: Alarm = { memberId: r.memberID, kind };
        const changed = await authenticator.runAsCaller(call, (authInfo) =>
          member.alarm(raise, alarm, authInfo),
        );
        // An alarm that was already active is returned too.
        return { header: header(context), alarms: changed || raise ? [message(alarm)] : [] };
      }),

    defragment: () =>
      withRpcErrors(async () => {
        const { metrics } = member;
        metrics.defragmenting = 1;
        try {
          await metrics.timed(metrics.defrag, () => member.defragment());
        } finally {
          metrics.defragmenting = 0;
        }
        return {};
      }),

    snapshot: snapshotMethod(context),

    hash: () =>
      withRpcErrors(async () => {
        const { collectBackendState } = await import("../backup/backup.ts");
        const { bucketsOf } = await import("../backup/content.ts");
        const { backendHash } = await import("../backend/hash.ts");
        const { metrics } = member;
        using _values = member.state.mvcc.compressor?.hold();
        const hash = await metrics.timed(metrics.hash, async () =>
          runCooperatively(
            backendHash(bucketsOf(await collectBackendState(member, localMemberOf(context)))),
          ),
        );
        return { header: header(context), hash };
      }),

    hashKV: (r) =>
      withRpcErrors(async () => {
        const { hashKv } = await import("../backend/hash.ts");
        using _hold = await member.holdHistory();
        const { metrics } = member;
        const { hash, compactRevision, revision } = await metrics.timed(metrics.hashRev, () =>
          runCooperatively(hashKv(member.state.mvcc, Number(r.revision))),
        );
        return {
          header: header(context),
          hash,
          compactRevision: BigInt(compactRevision || -1),
          hashRevision: BigInt(revision),
        };
      }),

    downgrade: (r) => withRpcErrors(() => downgrade(context, r)),

    moveLeader: (r) =>
      withRpcErrors(async () => {
        await member.consensus.transferLeadership(r.targetID);
        return { header: header(context) };
      }),
  });
}
