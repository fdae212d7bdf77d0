// The KV service while auth is enabled. Reads are authorized when they run, and writes when they
// are applied.
import {
  DeleteRangeRequestSchema,
  KV,
  PutRequestSchema,
  RangeRequestSchema,
  TxnRequestSchema,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { rawUnary, service } from "../../rpc/model/service.ts";
import type { HandlerContext } from "../../rpc/model/types.ts";
import type { AuthInfo } from "../auth/types.ts";
import { withRpcErrors } from "../model/rpc-errors.ts";
import { checkDelete, checkPut, checkRange, checkTxn } from "../mvcc/check.ts";
import { spanOf } from "../mvcc/key.ts";
import { isReadOnly, isSerializable } from "../mvcc/txn.ts";
import type { MvccOpResult, MvccTxnResult, Op } from "../mvcc/types.ts";
import { authorizeTxn } from "../state/check.ts";
import {
  readDeleteRequest,
  readPutRequest,
  readRangeRequest,
  readTxnRequest,
} from "../wire/requests.ts";
import { deleteResponse, putResponse, rangeResponse, txnResponse } from "../wire/responses.ts";
import { type ServerContext, wireHeader } from "./context.ts";
import { decodeRequest, deleteOf, putOf, rangeOf, txnOf } from "./messages.ts";

export function authorizedKvService(context: ServerContext) {
  const { member, authenticator } = context;

  const asUser = (
    handle: (
      request: Uint8Array,
      run: <T>(action: (authInfo: AuthInfo) => Promise<T>) => Promise<T>,
    ) => Promise<Uint8Array>,
  ) =>
    rawUnary((request, call: HandlerContext) =>
      withRpcErrors(() => handle(request, (action) => authenticator.runAsCaller(call, action))),
    );

  const proposeOp = (op: Op) => (authInfo: AuthInfo) =>
    member.propose({ type: "txn", authInfo, compare: [], success: [op], failure: [] });
  const first = <T extends MvccOpResult["type"]>(answer: MvccTxnResult) =>
    answer.results[0] as Extract<MvccOpResult, { type: T }>;

  return service(KV, {
    range: asUser(async (bytes, run) => {
      const request = readRangeRequest(bytes) ?? rangeOf(decodeRequest(RangeRequestSchema, bytes));
      checkRange(request);
      return run(async (authInfo) => {
        if (!request.serializable) await member.consensus.readBarrier();
        const { auth, mvcc } = member.state;
        if (auth.enabled)
          auth.requirePermission(authInfo, "read", spanOf(request.key, request.end));
        const answer = mvcc.range(request);
        return rangeResponse(wireHeader(context), answer.revision, answer);
      });
    }),

    put: asUser(async (bytes, run) => {
      const op =
        readPutRequest(bytes) ??
        (putOf(decodeRequest(PutRequestSchema, bytes)) as Extract<Op, { type: "put" }>);
      checkPut(op);
      const answer = await run(proposeOp(op));
      return putResponse(wireHeader(context), answer.revision, first<"put">(answer).prevKv);
    }),

    deleteRange: asUser(async (bytes, run) => {
      const op =
        readDeleteRequest(bytes) ??
        (deleteOf(decodeRequest(DeleteRangeRequestSchema, bytes)) as Extract<
          Op,
          { type: "delete" }
        >);
      checkDelete(op);
      const answer = await run(proposeOp(op));
      const { deleted, prevKvs } = first<"delete">(answer);
      return deleteResponse(wireHeader(context), answer.revision, deleted, prevKvs);
    }),

    txn: asUser(async (bytes, run) => {
      const txn = readTxnRequest(bytes) ?? txnOf(decodeRequest(TxnRequestSchema, bytes));
      checkTxn(txn, context.maxTxnOps);
      const answer = await run(async (authInfo) => {
        if (!isReadOnly(txn)) return member.propose({ type: "txn", authInfo, ...txn });
        if (!isSerializable(txn)) await member.consensus.readBarrier();
        const { auth, lessor } = member.state;
        if (auth.enabled) authorizeTxn(auth, lessor, authInfo, txn);
        return member.state.read(txn);
      });
      return txnResponse(wireHeader(context), answer);
    }),
  });
}
