// The KV service. It is the hot path, so it uses the codecs in wire/ instead of protobuf-es. kv-auth.ts replaces it
// while auth is enabled.
import { DeleteRangeRequestSchema, KV, PutRequestSchema, RangeRequestSchema, TxnRequestSchema } from "../../rpc/gen/etcd/rpc_pb.ts";
import { type Reply, rawReply, service } from "../../rpc/model/service.ts";
import { anonymous } from "../auth/types.ts";
import { ENVELOPE } from "../consensus/envelope.ts";
import { sentRequest } from "../model/codec.ts";
import type { Command, SentRequest } from "../model/command.ts";
import type { ProposalCallbacks } from "../model/consensus.ts";
import { rpcError, withRpcErrors } from "../model/rpc-errors.ts";
import { checkDelete, checkPut, checkRange, checkTxn } from "../mvcc/check.ts";
import { Refused } from "../mvcc/errors.ts";
import { isReadOnly } from "../mvcc/txn.ts";
import type { MvccOpResult, MvccTxnResult, Op, RangeRequest } from "../mvcc/types.ts";
import { readDeleteRequest, readPutRequest, readRangeRequest, readTxnRequest } from "../wire/requests.ts";
import { deleteResponse, putResponse, rangeResponse, txnResponse } from "../wire/responses.ts";
import { header, type ServerContext, wireHeader } from "./context.ts";
import { decoded, deleteOf, putOf, rangeOf, txnOf } from "./messages.ts";
import { rangeStream } from "./range-stream.ts";

type Txn = Extract<Command, { type: "txn" }>;
const empty: readonly never[] = [];

type Encoder = (applied: MvccTxnResult) => Uint8Array;

/** Creates a raw method that converts Refused to a gRPC status. */
const rawMethod = (handle: (request: Uint8Array, reply: Reply) => void) =>
  rawReply((request, reply) => {
    try {
      handle(request, reply);
    } catch (error) {
      reply.fail(rpcError(error));
    }
  });

/** Sends a write's response as soon as it is applied. */
class Write implements ProposalCallbacks<MvccTxnResult> {
  readonly #reply: Reply;
  readonly #encode: Encoder;

  constructor(reply: Reply, answer: Encoder) {
    this.#reply = reply;
    this.#encode = answer;
  }

  resolve(applied: MvccTxnResult): void {
    try {
      this.#reply.send(this.#encode(applied));
    } catch (error) {
      this.#reply.fail(error);
    }
  }

  reject(error: Refused): void {
    this.#reply.fail(rpcError(error));
  }
}

export function kvService(context: ServerContext) {
  const { member, authenticator } = context;

  const propose = (command: Txn, reply: Reply, answer: Encoder) => member.submit(command, new Write(reply, answer));

  /** Replies after a read barrier, unless the read is serializable. */
  const afterReadBarrier = (reply: Reply, serializable: boolean, read: () => Uint8Array): void => {
    const barrier = serializable ? undefined : member.consensus.readBarrier();
    if (!barrier) return reply.send(read());
    barrier.then(() => reply.send(read())).catch((error: unknown) => reply.fail(rpcError(error)));
  };

  const encodePut: Encoder = ({ revision, results }) => {
    const result = results[0] as Extract<MvccOpResult, { type: "put" }>;
    return putResponse(wireHeader(context), revision, result.prevKv);
  };

  const encodeDelete: Encoder = ({ revision, results }) => {
    const result = results[0] as Extract<MvccOpResult, { type: "delete" }>;
    return deleteResponse(wireHeader(context), revision, result.deleted, result.prevKvs);
  };

  const encodeTxn: Encoder = (applied) => txnResponse(wireHeader(context), applied);

  const singleOpTxn = (op: Op, sent?: SentRequest): Txn => ({
    type: "txn",
    by: anonymous,
    compare: empty,
    success: [op],
    failure: empty,
    sent,
  });

  /** Rejects this unauthenticated read if auth was enabled while the request waited for the read barrier. */
  const requireAuthDisabled = () => {
    if (authenticator.enabled) throw new Refused("user-empty");
  };

  const range = (request: RangeRequest): Uint8Array => {
    requireAuthDisabled();
    const answer = member.state.mvcc.range(request);
    return rangeResponse(wireHeader(context), answer.revision, answer);
  };

  return service(KV, {
    range: rawMethod((bytes, reply) => {
      const request = readRangeRequest(bytes) ?? rangeOf(decoded(RangeRequestSchema, bytes));
      checkRange(request);
      afterReadBarrier(reply, request.serializable === true, () => range(request));
    }),

    rangeStream: (request, call) => rangeStream(context, request, call),

    put: rawMethod((bytes, reply) => {
      const sent = sentRequest("PutRequest", bytes, ENVELOPE);
      const inPlace = readPutRequest(sent.entry, sent.at);
      const op = inPlace ?? (putOf(decoded(PutRequestSchema, bytes)) as Extract<Op, { type: "put" }>);
      checkPut(op);
      propose(singleOpTxn(op, inPlace && sent), reply, encodePut);
    }),

    deleteRange: rawMethod((bytes, reply) => {
      const op = readDeleteRequest(bytes) ?? (deleteOf(decoded(DeleteRangeRequestSchema, bytes)) as Extract<Op, { type: "delete" }>);
      checkDelete(op);
      propose(singleOpTxn(op), reply, encodeDelete);
    }),

    txn: rawMethod((bytes, reply) => {
      const sent = sentRequest("TxnRequest", bytes, ENVELOPE);
      const asSent = readTxnRequest(sent.entry, sent.at);
      const txn = asSent ?? txnOf(decoded(TxnRequestSchema, bytes));
      checkTxn(txn, context.maxTxnOps);
      if (!isReadOnly(txn)) return propose({ type: "txn", by: anonymous, ...txn, sent: asSent && sent }, reply, encodeTxn);
      afterReadBarrier(reply, false, () => {
        requireAuthDisabled();
        return encodeTxn(member.state.read(txn));
      });
    }),

    compact: (r, call) =>
      withRpcErrors(async () => {
        const { revision } = await authenticator.runAs(call, (by) => member.compact(Number(r.revision), r.physical, by));
        return { header: header(context, revision) };
      }),
  });
}
