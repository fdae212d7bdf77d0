// Converts etcd's protobuf messages to the store's types.
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  type Compare as CompareMessage,
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type RequestOp,
  type TxnRequest,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { fromBinary } from "../../rpc/model/protobuf.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { Refused } from "../mvcc/errors.ts";
import type {
  Compare,
  RangeRequest as CoreRange,
  TxnRequest as CoreTxn,
  Op,
} from "../mvcc/types.ts";

/** Decodes a request, and throws gRPC's unmarshalling error if it is invalid. */
export function decodeRequest<D extends DescMessage>(
  desc: D,
  request: Uint8Array,
): MessageShape<D> {
  try {
    return fromBinary(desc, request);
  } catch (error) {
    throw new RpcError(
      Code.Internal,
      `grpc: error unmarshalling request: ${(error as Error).message}`,
      { cause: error },
    );
  }
}

const nonEmpty = (b: Uint8Array) => (b.length > 0 ? b : undefined);

const sortTargets = {
  [RangeRequest_SortTarget.KEY]: "key",
  [RangeRequest_SortTarget.VERSION]: "version",
  [RangeRequest_SortTarget.CREATE]: "create",
  [RangeRequest_SortTarget.MOD]: "mod",
  [RangeRequest_SortTarget.VALUE]: "value",
} as const;

function sortOf(r: RangeRequest): CoreRange["sort"] {
  const target = sortTargets[r.sortTarget];
  if (target === undefined || RangeRequest_SortOrder[r.sortOrder] === undefined)
    throw new Refused("invalid-sort");
  if (r.sortOrder === RangeRequest_SortOrder.NONE && target === "key") return undefined;
  const descending = r.sortOrder === RangeRequest_SortOrder.DESCEND;
  // Without a sort order, etcd applies the limit first and then sorts ascending.
  return r.sortOrder === RangeRequest_SortOrder.NONE
    ? { target, descending, pageOnly: true }
    : { target, descending };
}

/**
 * Converts a min or max revision filter; 0 means no filter. A negative value is equivalent to 1,
 * because key revisions start at 2.
 */
const bound = (revision: bigint) => (revision < 0n ? 1 : Number(revision));

export function rangeOf(r: RangeRequest): { type: "range" } & CoreRange {
  return {
    type: "range",
    key: r.key,
    end: nonEmpty(r.rangeEnd),
    limit: Number(r.limit),
    revision: Number(r.revision),
    sort: sortOf(r),
    keysOnly: r.keysOnly,
    countOnly: r.countOnly,
    serializable: r.serializable,
    minModRevision: bound(r.minModRevision),
    maxModRevision: bound(r.maxModRevision),
    minCreateRevision: bound(r.minCreateRevision),
    maxCreateRevision: bound(r.maxCreateRevision),
  };
}

export function putOf(r: PutRequest): Op {
  const { key, value, lease, prevKv, ignoreValue, ignoreLease } = r;
  return { type: "put", key, value, lease, prevKv, ignoreValue, ignoreLease } as Op;
}

export function deleteOf(r: DeleteRangeRequest): Op {
  return { type: "delete", key: r.key, end: nonEmpty(r.rangeEnd), prevKv: r.prevKv };
}

export function txnOf(r: TxnRequest): CoreTxn {
  return {
    compare: r.compare.map(compareOf),
    success: r.success.map(opOf),
    failure: r.failure.map(opOf),
  };
}

/** An empty operation, which checkTxn rejects. */
const noOp = { type: "none" } as unknown as Op;

function opOf({ request }: RequestOp): Op {
  switch (request.case) {
    case "requestRange":
      return rangeOf(request.value);
    case "requestPut":
      return putOf(request.value);
    case "requestDeleteRange":
      return deleteOf(request.value);
    case "requestTxn":
      return { type: "txn", ...txnOf(request.value) };
    case undefined:
      return noOp;
  }
}

const results = {
  [Compare_CompareResult.EQUAL]: "=",
  [Compare_CompareResult.GREATER]: ">",
  [Compare_CompareResult.LESS]: "<",
  [Compare_CompareResult.NOT_EQUAL]: "!=",
} as const;

const cases = {
  [Compare_CompareTarget.VERSION]: "version",
  [Compare_CompareTarget.CREATE]: "createRevision",
  [Compare_CompareTarget.MOD]: "modRevision",
  [Compare_CompareTarget.VALUE]: "value",
  [Compare_CompareTarget.LEASE]: "lease",
} as const;

function compareOf(c: CompareMessage): Compare {
  // etcd lets such a comparison succeed, which makes a guarded write unconditional.
  if (!(c.result in results && c.target in cases))
    throw new RpcError(
      Code.InvalidArgument,
      `etcdserver: unknown result ${c.result} or target ${c.target} in a comparison`,
    );
  const base = { key: c.key, end: nonEmpty(c.rangeEnd), op: results[c.result] };
  // As in etcd, a value that does not match the compare target counts as unset.
  const value = c.targetUnion.case === cases[c.target] ? c.targetUnion.value : undefined;
  const number = typeof value === "bigint" ? value : 0n;
  switch (c.target) {
    case Compare_CompareTarget.VERSION:
      return { ...base, target: "version", value: Number(number) };
    case Compare_CompareTarget.CREATE:
      return { ...base, target: "createRevision", value: Number(number) };
    case Compare_CompareTarget.MOD:
      return { ...base, target: "modRevision", value: Number(number) };
    case Compare_CompareTarget.VALUE:
      return {
        ...base,
        target: "value",
        value: value instanceof Uint8Array ? value : new Uint8Array(0),
      };
    case Compare_CompareTarget.LEASE:
      return { ...base, target: "lease", value: number };
  }
}
