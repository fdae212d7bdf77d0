// The KV service. It is the hot path, so it uses the codecs in wire/ instead of protobuf-es.
// kv-auth.ts replaces it while auth is enabled.
import {
  DeleteRangeRequestSchema,
  KV,
  PutRequestSchema,
  RangeRequestSchema,
  TxnRequestSchema,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { type Reply, type ReplyHandler, rawReply, service } from "../../rpc/model/service.ts";
import { anonymous } from "../auth/types.ts";
import { ENVELOPE_SIZE } from "../consensus/envelope.ts";
import { requestOffset, requestToEntry } from "../model/codec.ts";
import type { Command, RawRequest } from "../model/command.ts";
import type { ProposalCallbacks } from "../model/consensus.ts";
import { rpcError, withRpcErrors } from "../model/rpc-errors.ts";
import { checkDelete, checkPut, checkRange, checkTxn } from "../mvcc/check.ts";
import { Refused } from "../mvcc/errors.ts";
import { isReadOnly, isSerializable } from "../mvcc/txn.ts";
import type { MvccOpResult, MvccTxnResult, Op, RangeRequest } from "../mvcc/types.ts";
import {
  readDeleteRequest,
  readPutRequest,
  readRangeRequest,
  readTxnRequest,
} from "../wire/requests.ts";
import { deleteResponse, putResponse, rangeResponse, txnResponse } from "../wire/responses.ts";
import { header, type ServerContext, wireHeader } from "./context.ts";
import { decodeRequest, deleteOf, putOf, rangeOf, txnOf } from "./messages.ts";
import { rangeStream } from "./range-stream.ts";

type Txn = Extract<Command, { type: "txn" }>;
const empty: readonly never[] = [];

type Encoder = (applied: MvccTxnResult) => Uint8Array;

/** Creates a raw method that converts Refused to a gRPC status. */
const rawMethod = (handle: ReplyHandler, headroom?: number) =>
  rawReply((request, reply, start) => {
    try {
      handle(request, reply, start);
    } catch (error) {
      reply.fail(rpcError(error));
    }
  }, headroom);

/** Creates a raw method whose requests are received straight into their log entries. */
const loggedMethod = (
  message: "PutRequest" | "TxnRequest",
  handle: (request: RawRequest & { at: number }, reply: Reply) => void,
) =>
  rawMethod(
    (bytes, reply, start) => handle(requestToEntry(message, bytes, ENVELOPE_SIZE, start), reply),
    requestOffset(message, ENVELOPE_SIZE),
  );

/** Sends a write's response as soon as it is applied. */
class Write implements ProposalCallbacks<MvccTxnResult> {
  readonly #reply: Reply;
  readonly #encode: Encoder;

  constructor(reply: Reply, encode: Encoder) {
    this.#reply = reply;
    this.#encode = encode;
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

  const propose = (command: Txn, reply: Reply, encode: Encoder) =>
    member.submit(command, new Write(reply, encode));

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

  const singleOpTxn = (op: Op, rawRequest?: RawRequest): Txn => ({
    type: "txn",
    authInfo: anonymous,
    compare: empty,
    success: [op],
    failure: empty,
    rawRequest,
  });

  /**
   * Rejects this unauthenticated read if auth was enabled while the request waited for the read
   * barrier.
   */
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
      const request = readRangeRequest(bytes) ?? rangeOf(decodeRequest(RangeRequestSchema, bytes));
      checkRange(request);
      const serializable = request.serializable === true;
      const read = (): void => afterReadBarrier(reply, serializable, () => range(request));
      const loading = member.state.mvcc.preload(request);
      if (loading) loading.then(read).catch((error: unknown) => reply.fail(rpcError(error)));
      else read();
    }),

    rangeStream: (request, call) => rangeStream(context, request, call),

    put: loggedMethod("PutRequest", (rawRequest, reply) => {
      const { entry, at } = rawRequest;
      const inPlace = readPutRequest(entry, at);
      const op =
        inPlace ??
        (putOf(decodeRequest(PutRequestSchema, entry.subarray(at))) as Extract<
          Op,
          { type: "put" }
        >);
      checkPut(op);
      propose(singleOpTxn(op, inPlace && rawRequest), reply, encodePut);
    }),

    deleteRange: rawMethod((bytes, reply) => {
      const op =
        readDeleteRequest(bytes) ??
        (deleteOf(decodeRequest(DeleteRangeRequestSchema, bytes)) as Extract<
          Op,
          { type: "delete" }
        >);
      checkDelete(op);
      propose(singleOpTxn(op), reply, encodeDelete);
    }),

    txn: loggedMethod("TxnRequest", (rawRequest, reply) => {
      const { entry, at } = rawRequest;
      const inPlace = readTxnRequest(entry, at);
      const txn = inPlace ?? txnOf(decodeRequest(TxnRequestSchema, entry.subarray(at)));
      checkTxn(txn, context.maxTxnOps);
      if (!isReadOnly(txn)) {
        // A spread would take longer than decoding the transaction's put.
        const command: Txn = {
          type: "txn",
          authInfo: anonymous,
          compare: txn.compare,
          success: txn.success,
          failure: txn.failure,
          rawRequest: inPlace && rawRequest,
        };
        return propose(command, reply, encodeTxn);
      }
      afterReadBarrier(reply, isSerializable(txn), () => {
        requireAuthDisabled();
        return encodeTxn(member.state.read(txn));
      });
    }),

    compact: (r, call) =>
      withRpcErrors(async () => {
        const { revision } = await authenticator.runAsCaller(call, (authInfo) =>
          member.compact(Number(r.revision), r.physical, authInfo),
        );
        return { header: header(context, revision) };
      }),
  });
}
