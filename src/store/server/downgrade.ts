// Implements Maintenance.Downgrade. The target version is replicated through the log. The cluster
// then reports that version, and writes snapshots that the target etcd release can restore.
import {
  DowngradeRequest_DowngradeAction as Action,
  type DowngradeRequest,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { Refused } from "../mvcc/errors.ts";
import { header, type ServerContext } from "./context.ts";

/** Parses a version such as "3.5" or "3.5.2", and drops the patch level. */
function minorOf(version: string): { major: number; minor: number } {
  const found = /^(\d+)\.(\d+)(\.\d+([-+].*)?)?$/.exec(version);
  if (!found) throw new Refused("downgrade-version-format");
  return { major: Number(found[1]), minor: Number(found[2]) };
}

/** @throws Refused with etcd's message */
export async function downgrade(context: ServerContext, { action, version }: DowngradeRequest) {
  const { member } = context;
  const answer = () => {
    const { major, minor } = minorOf(member.state.clusterVersion);
    return { header: header(context), version: `${major}.${minor}` };
  };
  if (action === Action.CANCEL) {
    await member.propose({ type: "downgrade", target: "" });
    return answer();
  }
  if (action !== Action.VALIDATE && action !== Action.ENABLE)
    throw new RpcError(Code.InvalidArgument, "etcdserver: unknown method");
  const target = minorOf(version);
  await member.consensus.readBarrier();
  const current = minorOf(member.state.clusterVersion);
  // Like upgrades, downgrades move one minor release at a time.
  if (member.state.downgradeTarget) throw new Refused("downgrade-in-process");
  if (target.major !== current.major || target.minor !== current.minor - 1)
    throw new Refused("downgrade-target");
  const before = answer();
  if (action === Action.ENABLE)
    await member.propose({ type: "downgrade", target: `${target.major}.${target.minor}.0` });
  return before;
}
