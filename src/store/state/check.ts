// etcd's permission checks for commands and transactions.

import type { Auth } from "../auth/auth.ts";
import type { AuthInfo } from "../auth/types.ts";
import type { Lease } from "../lease/lessor.ts";
import type { Command } from "../model/command.ts";
import { keySpan, spanOf } from "../mvcc/key.ts";
import type { Op, TxnRequest } from "../mvcc/types.ts";

export interface Leases {
  get(id: bigint): Lease | undefined;
}

/** @throws Refused if the user in `by` is not authorized to run the command */
export function permitCommand(auth: Auth, leases: Leases, by: AuthInfo, command: Command): void {
  switch (command.type) {
    case "txn":
      return permitTxn(auth, leases, by, command);
    case "leaseGrant":
      return auth.requireUser(by);
    case "leaseRevoke":
      auth.requireUser(by);
      return permitLease(auth, by, "write", leases.get(command.id));
    case "auth":
      // The password was verified before this was proposed.
      if (command.change.do === "authenticate") return;
      return auth.requireRoot(by);
    default:
      return auth.requireRoot(by);
  }
}

/** Authorizes the comparisons and the operations of both branches, regardless of which branch will run. */
export function permitTxn(auth: Auth, leases: Leases, by: AuthInfo, txn: TxnRequest): void {
  // Even an empty transaction needs a user.
  auth.requireUser(by);
  for (const { key, end } of txn.compare) auth.permit(by, "read", spanOf(key, end));
  for (const op of txn.success) permitOp(auth, leases, by, op);
  for (const op of txn.failure) permitOp(auth, leases, by, op);
}

/** Checks every key that is attached to a lease. Revoking or renewing a lease requires write permission for all its keys. */
export function permitLease(auth: Auth, by: AuthInfo, access: "read" | "write", lease: Lease | undefined): void {
  if (!lease || auth.isRoot(by.user)) return;
  for (const key of lease.keys) auth.permit(by, access, keySpan(key));
}

function permitOp(auth: Auth, leases: Leases, by: AuthInfo, op: Op): void {
  switch (op.type) {
    case "range":
      return auth.permit(by, "read", spanOf(op.key, op.end));
    case "put":
      auth.permit(by, "write", spanOf(op.key, undefined));
      // Attaching a key to a lease needs write permission for the lease's other keys.
      if (op.lease) permitLease(auth, by, "write", leases.get(op.lease));
      if (op.prevKv) auth.permit(by, "read", spanOf(op.key, undefined));
      return;
    case "delete":
      auth.permit(by, "write", spanOf(op.key, op.end));
      if (op.prevKv) auth.permit(by, "read", spanOf(op.key, op.end));
      return;
    case "txn":
      return permitTxn(auth, leases, by, op);
  }
}
