// The commands in log entries, like etcd's InternalRaftRequest. Applying them must be
// deterministic.
import type { AuthResult } from "../auth/auth.ts";
import type { AuthChange, AuthInfo } from "../auth/types.ts";
import type { MvccTxnResult, TxnRequest } from "../mvcc/types.ts";

export type AlarmKind = "nospace" | "corrupt";

export interface Alarm {
  memberId: bigint;
  kind: AlarmKind;
}

/** The client's original request, which is logged unchanged (`requestToEntry` in codec.ts). */
export interface RawRequest {
  /** The log entry, with `headroom` bytes left free in front. */
  readonly entry: Uint8Array;
  readonly headroom: number;
}

/**
 * `authInfo` is the client's user, whose permissions are checked at apply time. Internal commands
 * have none.
 */
export type Command = { authInfo?: AuthInfo } & Change;

type Change =
  | ({ type: "txn"; rawRequest?: RawRequest } & TxnRequest)
  | { type: "compact"; revision: number }
  | { type: "leaseGrant"; id: bigint; ttl: number }
  | { type: "leaseRevoke"; id: bigint }
  | { type: "alarm"; raise: boolean; alarm: Alarm }
  | { type: "auth"; change: AuthChange }
  /** Publishes a member's name and client URLs. */
  | { type: "memberPublish"; id: bigint; name: string; clientUrls: readonly string[] }
  | { type: "memberUpdate"; id: bigint; peerUrls: readonly string[] }
  | { type: "clusterVersion"; version: string }
  /** `target` is a version such as "3.5.0". An empty one cancels the downgrade. */
  | { type: "downgrade"; target: string };

/** The result of applying each type of command. */
export interface CommandResults {
  txn: MvccTxnResult;
  compact: { revision: number };
  leaseGrant: { revision: number; id: bigint; ttl: number };
  leaseRevoke: { revision: number };
  alarm: { revision: number; changed: boolean };
  auth: { revision: number } & AuthResult;
  memberPublish: { revision: number };
  memberUpdate: { revision: number };
  clusterVersion: { revision: number };
  downgrade: { revision: number };
}

export type ResultOf<C extends Command> = CommandResults[C["type"]];
