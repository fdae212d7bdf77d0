// The context shared by the server's services.
import type { Member } from "../member/member.ts";
import { ResponseHeader } from "../wire/responses.ts";
import type { Authenticator } from "./authenticator.ts";

export interface ServerContext {
  readonly member: Member;
  readonly authenticator: Authenticator;
  /** The member's name in member lists. */
  readonly name: string;
  /** The advertised client URLs. */
  readonly clientUrls: readonly string[];
  readonly peerUrls: readonly string[];
  /** The interval of watch progress notifications, in milliseconds. */
  readonly progressInterval: number;
  /** The size at which watch responses are fragmented. */
  readonly fragmentBytes: number;
  /** The maximum number of operations per transaction branch. */
  readonly maxTxnOps: number;
}

let cached: { header: ResponseHeader; clusterId: bigint; memberId: bigint } | undefined;

/** Returns the header for responses that wire/ encodes. */
export function wireHeader({ member }: ServerContext): ResponseHeader {
  const { clusterId, memberId } = member.identity;
  const { term } = member.consensus;
  if (
    cached?.header.term !== term ||
    cached.memberId !== memberId ||
    cached.clusterId !== clusterId
  ) {
    cached = { header: new ResponseHeader(clusterId, memberId, term), clusterId, memberId };
  }
  return cached.header;
}

/** A response header. */
export function header({ member }: ServerContext, revision = member.state.mvcc.revision) {
  const { clusterId, memberId } = member.identity;
  return {
    clusterId,
    memberId,
    revision: BigInt(revision),
    raftTerm: BigInt(member.consensus.term),
  };
}
