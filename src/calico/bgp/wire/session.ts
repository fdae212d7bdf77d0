// The negotiated parameters that affect message encoding.
import type { Family } from "../model/family.ts";

export interface Session {
  /** Whether the peer is in the local AS (iBGP). */
  internal: boolean;
  /** AS numbers have four bytes. */
  fourOctetAs: boolean;
  /** IPv4 routes may have IPv6 next hops. */
  extendedNextHop: boolean;
  families: ReadonlySet<Family>;
  /** The families that are received with ADD-PATH. */
  addPathReceive: ReadonlySet<Family>;
  /** The families that are sent with ADD-PATH. */
  addPathSend: ReadonlySet<Family>;
}
