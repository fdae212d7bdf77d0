// Forwards requests that only the leader can handle.
import type { Peer } from "../../rpc/gen/kubun/store/member_pb.ts";
import { type Client, RpcError } from "../../rpc/model/types.ts";
import type { Consensus } from "../model/consensus.ts";
import { Refused } from "../mvcc/errors.ts";
import type { Transport } from "./transport.ts";

/** Converts a peer's gRPC error back to Refused. */
function fromRpcError(error: unknown): unknown {
  if (!(error instanceof RpcError)) return error;
  return (
    Refused.fromMessage(error.message) ?? new Refused("timeout-connection-lost", { cause: error })
  );
}

export interface ForwardingHost {
  readonly consensus: Pick<Consensus, "isLeader" | "leader" | "waitForLeader">;
  readonly transport: Pick<Transport, "peer">;
}

const MAX_ATTEMPTS = 5;

/**
 * Calls `local` on the leader, and `forward` elsewhere, once a leader is known. Both must only fail
 * with "not-leader" if they had no effect, because that is retried. Rejects with Refused.
 */
export async function runOnLeader<T>(
  member: ForwardingHost,
  local: () => T | Promise<T>,
  forward: (peer: Client<typeof Peer>) => Promise<T>,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await (member.consensus.isLeader ? local() : forwardToLeader(member, forward));
    } catch (error) {
      // The leader has just changed.
      if (!(error instanceof Refused && error.reason === "not-leader") || tries === MAX_ATTEMPTS)
        throw error;
    }
  }
}

async function forwardToLeader<T>(
  { consensus, transport }: ForwardingHost,
  forward: (peer: Client<typeof Peer>) => Promise<T>,
): Promise<T> {
  await consensus.waitForLeader();
  if (consensus.isLeader) throw new Refused("not-leader");
  const peer = transport.peer(consensus.leader);
  if (!peer) throw new Refused(consensus.leader === 0n ? "no-leader" : "timeout");
  try {
    return await forward(peer);
  } catch (error) {
    throw fromRpcError(error);
  }
}
