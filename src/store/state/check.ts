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

/** @throws Refused if the user in `authInfo` is not authorized to run the command */
export function authorizeCommand(
  auth: Auth,
  leases: Leases,
  authInfo: AuthInfo,
  command: Command,
): void {
  switch (command.type) {
    case "txn":
      return authorizeTxn(auth, leases, authInfo, command);
    case "leaseGrant":
      return auth.requireUser(authInfo);
    case "leaseRevoke":
      auth.requireUser(authInfo);
      return authorizeLease(auth, authInfo, "write", leases.get(command.id));
    case "auth":
      // The password was verified before this was proposed.
      if (command.change.do === "authenticate") return;
      return auth.requireRoot(authInfo);
    default:
      return auth.requireRoot(authInfo);
  }
}

/**
 * Authorizes the comparisons and the operations of both branches, regardless of which branch will
 * run.
 */
export function authorizeTxn(
  auth: Auth,
  leases: Leases,
  authInfo: AuthInfo,
  txn: TxnRequest,
): void {
  // Even an empty transaction needs a user.
  auth.requireUser(authInfo);
  for (const { key, end } of txn.compare)
    auth.requirePermission(authInfo, "read", spanOf(key, end));
  for (const op of txn.success) authorizeOp(auth, leases, authInfo, op);
  for (const op of txn.failure) authorizeOp(auth, leases, authInfo, op);
}

/**
 * Checks every key that is attached to a lease. Revoking or renewing a lease requires write
 * permission for all its keys.
 */
export function authorizeLease(
  auth: Auth,
  authInfo: AuthInfo,
  access: "read" | "write",
  lease: Lease | undefined,
): void {
  if (!lease || auth.isRoot(authInfo.user)) return;
  for (const key of lease.keys) auth.requirePermission(authInfo, access, keySpan(key));
}

function authorizeOp(auth: Auth, leases: Leases, authInfo: AuthInfo, op: Op): void {
  switch (op.type) {
    case "range":
      return auth.requirePermission(authInfo, "read", spanOf(op.key, op.end));
    case "put":
      auth.requirePermission(authInfo, "write", spanOf(op.key, undefined));
      // Attaching a key to a lease needs write permission for the lease's other keys.
      if (op.lease) authorizeLease(auth, authInfo, "write", leases.get(op.lease));
      if (op.prevKv) auth.requirePermission(authInfo, "read", spanOf(op.key, undefined));
      return;
    case "delete":
      auth.requirePermission(authInfo, "write", spanOf(op.key, op.end));
      if (op.prevKv) auth.requirePermission(authInfo, "read", spanOf(op.key, op.end));
      return;
    case "txn":
      return authorizeTxn(auth, leases, authInfo, op);
  }
}
