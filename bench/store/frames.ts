// Pre-encoded requests, for load generators that repeat one body.
import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  PutRequestSchema,
  RangeRequestSchema,
  TxnRequestSchema,
  WatchRequestSchema,
} from "../../src/rpc/gen/etcd/rpc_pb.ts";

/** A gRPC message with its prefix: not compressed, length, bytes. */
export function framed<D extends DescMessage>(desc: D, message: MessageInitShape<D>): Uint8Array {
  const body = toBinary(desc, create(desc, message));
  const out = new Uint8Array(5 + body.length);
  new DataView(out.buffer).setUint32(1, body.length);
  out.set(body, 5);
  return out;
}

/** The key that every write of a run changes, and every read asks for. */
export const hotKey = Buffer.from("bench/0005000");
/** The keys beside it, so that indexes are not empty. */
export const keyOf = (i: number) => Buffer.from(`bench/${String(i).padStart(7, "0")}`);

const value = new Uint8Array(256).fill(0x78);

export const put = framed(PutRequestSchema, { key: hotKey, value });
export const get = framed(RangeRequestSchema, { key: hotKey });
export const getSerializable = framed(RangeRequestSchema, { key: hotKey, serializable: true });
/**
 * A Kubernetes update: put if the comparison succeeds, as it always does here, and otherwise get.
 */
export const txn = framed(TxnRequestSchema, {
  compare: [
    {
      key: hotKey,
      target: Compare_CompareTarget.CREATE,
      result: Compare_CompareResult.GREATER,
      targetUnion: { case: "createRevision", value: 0n },
    },
  ],
  success: [{ request: { case: "requestPut", value: { key: hotKey, value } } }],
  failure: [{ request: { case: "requestRange", value: { key: hotKey } } }],
});
export const watch = framed(WatchRequestSchema, {
  requestUnion: { case: "createRequest", value: { key: hotKey } },
});
