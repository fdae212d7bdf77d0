// Applies transactions. The comparisons select a branch, whose operations run atomically as one
// revision.
import { Refused } from "./errors.ts";
import { spanOf } from "./key.ts";
import type { Mvcc } from "./mvcc.ts";
import {
  type Compare,
  keyOfPut,
  type MvccOpResult,
  type MvccTxnResult,
  NO_LEASE,
  noBytes,
  type Op,
  PutInPlace,
  type PutRequest,
  type RangeRequest,
  type TxnRequest,
  Version,
} from "./types.ts";

export interface TxnContext {
  mvcc: Mvcc;
  hasLease(id: bigint): boolean;
}

/**
 * The selected branch of a transaction and of each nested transaction. All comparisons are
 * evaluated before any write.
 */
interface Plan {
  succeeded: boolean;
  ops: readonly Op[];
  nested: (Plan | undefined)[];
}

/** @throws Refused, and then nothing has changed */
export function applyTxn(context: TxnContext, txn: TxnRequest): MvccTxnResult {
  const succeeded = succeeds(context.mvcc, txn);
  const put = succeeded ? onlyPutOf(txn.success) : undefined;
  if (put) return applyPut(context, put);
  const plan = planOf(context.mvcc, txn, succeeded);
  // etcd checks in this order.
  checkPuts(context, plan);
  checkRanges(context, plan);
  if (plan.ops.length > 1) context.mvcc.counts.txns++;
  return context.mvcc.write(() => runPlan(context.mvcc, plan));
}

/** Returns the put if a branch runs nothing else, which is the common case. */
function onlyPutOf(ops: readonly Op[]): PutInPlace | undefined {
  const put = ops[0];
  return ops.length === 1 && put instanceof PutInPlace && !put.ignoreValue && !put.ignoreLease
    ? put
    : undefined;
}

/** The fast path for a single put, which is what Kubernetes' creates and updates come to. */
function applyPut({ mvcc, hasLease }: TxnContext, put: PutInPlace): MvccTxnResult {
  if (put.lease && !hasLease(put.lease)) throw new Refused("lease-not-found");
  const prevKv = mvcc.writePut(put.keyString, put.bytes, put.valueStart, put.valueEnd, put.lease);
  const { revision } = mvcc;
  return {
    revision,
    succeeded: true,
    results: [{ type: "put", revision, prevKv: put.prevKv ? prevKv : undefined }],
  };
}

/** Whether a transaction only reads, whichever branch it takes. */
export function isReadOnly(txn: TxnRequest): boolean {
  return txn.success.every(onlyReads) && txn.failure.every(onlyReads);
}

const onlyReads = (op: Op): boolean => op.type === "range" || (op.type === "txn" && isReadOnly(op));

/** Whether a transaction has only serializable ranges, so that a member can serve it alone. */
export function isSerializable(txn: TxnRequest): boolean {
  const isLocal = (op: Op) => op.type === "range" && op.serializable === true;
  const ops = [...txn.success, ...txn.failure];
  // etcd also serves bare comparisons from stale data, although nothing in them asks for that.
  return ops.length > 0 && ops.every(isLocal);
}

/** Whether a branch of a transaction puts something. */
export function hasPut(txn: TxnRequest): boolean {
  const puts = (op: Op) => op.type === "put" || (op.type === "txn" && hasPut(op));
  return txn.success.some(puts) || txn.failure.some(puts);
}

function succeeds(mvcc: Mvcc, { compare }: TxnRequest): boolean {
  for (const c of compare) if (!evaluateCompare(mvcc, c)) return false;
  return true;
}

function planOf(mvcc: Mvcc, txn: TxnRequest, succeeded: boolean): Plan {
  const ops = succeeded ? txn.success : txn.failure;
  return {
    succeeded,
    ops,
    nested: ops.map((op) => (op.type === "txn" ? planOf(mvcc, op, succeeds(mvcc, op)) : undefined)),
  };
}

function checkPuts(context: TxnContext, plan: Plan): void {
  for (const [i, op] of plan.ops.entries()) {
    if (op.type === "put") checkPut(context, op);
    else if (op.type === "txn") checkPuts(context, plan.nested[i]!);
  }
}

function checkRanges(context: TxnContext, plan: Plan): void {
  for (const [i, op] of plan.ops.entries()) {
    if (op.type === "range") checkRange(context, op);
    else if (op.type === "txn") checkRanges(context, plan.nested[i]!);
  }
}

function checkRange({ mvcc }: TxnContext, { revision = 0 }: RangeRequest): void {
  // As in etcd, a negative revision counts as compacted inside a transaction, although a plain
  // Range reads the latest.
  if (revision < 0) throw new Refused("compacted");
  mvcc.checkRevision(revision);
}

function checkPut(context: TxnContext, put: PutRequest): void {
  if ((put.ignoreValue || put.ignoreLease) && !context.mvcc.get(keyOfPut(put)))
    throw new Refused("key-not-found");
  if (put.lease && !context.hasLease(put.lease)) throw new Refused("lease-not-found");
}

function runPlan(mvcc: Mvcc, plan: Plan): MvccTxnResult {
  const results = plan.ops.map(
    (op, i): MvccOpResult =>
      op.type === "txn" ? { type: "txn", ...runPlan(mvcc, plan.nested[i]!) } : runOp(mvcc, op),
  );
  return { revision: mvcc.pendingRevision, succeeded: plan.succeeded, results };
}

function runOp(mvcc: Mvcc, op: Exclude<Op, { type: "txn" }>): MvccOpResult {
  switch (op.type) {
    case "range":
      return { type: "range", ...mvcc.range(op) };
    case "put": {
      const prevKv = runPut(mvcc, op);
      return op.prevKv && prevKv
        ? { type: "put", revision: mvcc.pendingRevision, prevKv }
        : { type: "put", revision: mvcc.pendingRevision };
    }
    case "delete": {
      const deleted = mvcc.delete(op.key, op.end);
      return {
        type: "delete",
        revision: mvcc.pendingRevision,
        deleted: deleted.length,
        prevKvs: op.prevKv ? deleted : [],
      };
    }
  }
}

function runPut(mvcc: Mvcc, put: PutRequest): Version | undefined {
  const key = put instanceof PutInPlace ? put.keyString : put.key;
  const before = put.ignoreValue || put.ignoreLease ? mvcc.get(keyOfPut(put)) : undefined;
  const lease = (put.ignoreLease ? before?.lease : put.lease) ?? NO_LEASE;
  if (put.ignoreValue && before) return mvcc.put(key, before.value, lease);
  return put instanceof PutInPlace
    ? mvcc.put(key, put.bytes, lease, put.valueStart, put.valueEnd)
    : mvcc.put(key, put.value, lease);
}

const absent = new Version("", noBytes, 0, 0, 0, NO_LEASE, 0);

/**
 * For a missing key, value comparisons fail and the version, revisions and lease are treated as 0.
 */
function evaluateCompare(mvcc: Mvcc, c: Compare): boolean {
  const span = spanOf(c.key, c.end);
  if (span.single) {
    const kv = mvcc.get(span.start);
    return kv ? test(c, kv) : c.target !== "value" && test(c, absent);
  }
  let all = true;
  let any = false;
  mvcc.keys.scan(span, (record) => {
    if (record.latest.version === 0) return true;
    any = true;
    all = test(c, record.latest);
    return all;
  });
  return any ? all : c.target !== "value" && test(c, absent);
}

function test(c: Compare, kv: Version): boolean {
  const order = difference(c, kv);
  switch (c.op) {
    case "=":
      return order === 0;
    case "!=":
      return order !== 0;
    case ">":
      return order > 0;
    case "<":
      return order < 0;
  }
}

function difference(c: Compare, kv: Version): number {
  if (c.target === "value") return kv.compareValue(c.value);
  if (c.target === "lease") return kv.lease === c.value ? 0 : kv.lease > c.value ? 1 : -1;
  return kv[c.target] - c.value;
}

/** The puts of both branches, at any depth. */
export const putsOf = (txn: TxnRequest): Extract<Op, { type: "put" }>[] =>
  [...txn.success, ...txn.failure].flatMap((op) => {
    if (op.type === "txn") return putsOf(op);
    return op.type === "put" ? [op] : [];
  });
