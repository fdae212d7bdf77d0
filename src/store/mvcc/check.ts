// Validates requests before they are proposed, in the same order as etcd. These checks do not
// depend on the store's state.
import { Refused } from "./errors.ts";
import { inSpan, type Span, spanOf } from "./key.ts";
import {
  type DeleteRequest,
  keyOfPut,
  type Op,
  PutInPlace,
  type PutRequest,
  type RangeRequest,
  type TxnRequest,
} from "./types.ts";

/** Operations that a transaction may have at most, per branch (etcd's --max-txn-ops). */
export const MAX_TXN_OPS = 128;

export function checkRange(r: RangeRequest): void {
  if (r.key.length === 0) throw new Refused("empty-key");
}

export function checkPut(r: PutRequest): void {
  if ((r instanceof PutInPlace ? r.keyString : r.key).length === 0) throw new Refused("empty-key");
  if (r.ignoreValue && r.value.length > 0) throw new Refused("value-provided");
  if (r.ignoreLease && r.lease) throw new Refused("lease-provided");
}

export function checkDelete(r: DeleteRequest): void {
  if (r.key.length === 0) throw new Refused("empty-key");
}

/** @param maxOps the limit on comparisons, and on operations per branch */
export function checkTxn(txn: TxnRequest, maxOps = MAX_TXN_OPS): void {
  checkShape(txn, maxOps);
  if (mayCollide(txn.success)) checkBranch(txn.success);
  if (mayCollide(txn.failure)) checkBranch(txn.failure);
}

const mayCollide = (ops: readonly Op[]): boolean => ops.length > 1 || ops[0]?.type === "txn";

function checkShape(txn: TxnRequest, maxOps: number): void {
  if (Math.max(txn.compare.length, txn.success.length, txn.failure.length) > maxOps)
    throw new Refused("too-many-ops");
  for (const c of txn.compare) if (c.key.length === 0) throw new Refused("empty-key");
  checkOps(txn.success, maxOps);
  checkOps(txn.failure, maxOps);
}

function checkOps(branch: readonly Op[], maxOps: number): void {
  for (const op of branch) {
    if (op.type === "range") checkRange(op);
    else if (op.type === "put") checkPut(op);
    else if (op.type === "delete") checkDelete(op);
    else if (op.type === "txn") checkShape(op, maxOps - branch.length);
    else throw new Refused("key-not-found");
  }
}

interface WrittenKeys {
  puts: Set<string>;
  deletes: Span[];
}

/**
 * A branch must not put a key twice, or both put and delete it. Like etcd's checkIntervals, this
 * ignores open-ended deletes, and a nested transaction's deletes of keys that an earlier nested
 * transaction puts.
 */
function checkBranch(ops: readonly Op[]): WrittenKeys {
  const deletes: Span[] = [];
  for (const op of ops) {
    if (op.type !== "delete") continue;
    const span = spanOf(op.key, op.end);
    if (span.end !== undefined) deletes.push(span);
  }
  const puts = new Set<string>();
  for (const op of ops) {
    if (op.type !== "txn") continue;
    const before = new Set(puts);
    // Only one of the two branches runs, so they don't collide with each other.
    const branches = [checkBranch(op.success), checkBranch(op.failure)];
    for (const b of branches) {
      for (const key of b.puts) {
        if (before.has(key) || deletes.some((d) => inSpan(key, d)))
          throw new Refused("duplicate-key");
        puts.add(key);
      }
    }
    for (const b of branches) deletes.push(...b.deletes);
  }
  for (const op of ops) {
    if (op.type !== "put") continue;
    const key = keyOfPut(op);
    if (puts.has(key) || deletes.some((d) => inSpan(key, d))) throw new Refused("duplicate-key");
    puts.add(key);
  }
  return { puts, deletes };
}
