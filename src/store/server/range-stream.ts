// KV.RangeStream of etcd 3.7: a Range whose response is sent in parts.
import type { RangeRequest } from "../../rpc/gen/etcd/rpc_pb.ts";
import { PreparedMessage } from "../../rpc/model/service.ts";
import { Code, type HandlerContext, RpcError } from "../../rpc/model/types.ts";
import { withRpcErrors } from "../model/rpc-errors.ts";
import { checkRange } from "../mvcc/check.ts";
import { spanOf } from "../mvcc/key.ts";
import type { MvccRangeResult } from "../mvcc/types.ts";
import { rangeStreamResponses } from "../wire/responses.ts";
import { type ServerContext, wireHeader } from "./context.ts";
import { rangeOf } from "./messages.ts";

/**
 * The keys are selected at once and encoded as the client reads them. Versions never change,
 * so neither a later write nor a compaction disturbs a stream.
 */
export async function* rangeStream(
  context: ServerContext,
  request: RangeRequest,
  call: HandlerContext,
): AsyncGenerator<PreparedMessage> {
  const answer = await withRpcErrors(() => select(context, request, call));
  for (const bytes of rangeStreamResponses(wireHeader(context), answer, context.fragmentBytes))
    yield new PreparedMessage(bytes);
}

async function select(
  { member, authenticator }: ServerContext,
  message: RangeRequest,
  call: HandlerContext,
): Promise<MvccRangeResult> {
  const request = rangeOf(message);
  checkRange(request);
  const { sort, minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  if (sort && !sort.pageOnly && (sort.target !== "key" || sort.descending))
    throw new RpcError(Code.Unimplemented, "RangeStream does not support custom sort orders");
  if (minModRevision || maxModRevision || minCreateRevision || maxCreateRevision)
    throw new RpcError(Code.Unimplemented, "RangeStream does not support revision filters");
  return authenticator.runAsCaller(call, async (authInfo) => {
    if (!request.serializable) await member.consensus.readBarrier();
    const { auth, mvcc } = member.state;
    if (auth.enabled) auth.requirePermission(authInfo, "read", spanOf(request.key, request.end));
    return mvcc.range(request);
  });
}
