// Connection collision detection (RFC 4271 section 6.8).
//
// In the RFC, each side decides from the messages that it has received, so both connections can be
// lost in a race. Here, only the speaker with the higher identifier decides, and it confirms a
// connection only once the other cannot succeed. The other speaker keeps both until one is closed.
import type { State } from "./events.ts";

export interface CollidingConnection {
  state: State;
  /** Whether this side initiated the connection. */
  isOutgoing: boolean;
  /**
   * Whether the connection arrived well after a session was established, which suggests that the
   * peer restarted.
   */
  isAfterCollisionWindow: boolean;
}

export type CollisionOutcome =
  | "proceed"
  /** The connection is paused until the other one has ended. */
  | "pause"
  /** The other connection is closed. */
  | "closeOther"
  | "closeThis";

/**
 * Decides what happens to a connection that has received OPEN while another exists.
 * @param isHigher whether this speaker has the higher identifier
 * @param isGraceful whether both sides support graceful restart (RFC 4724 section 4.2)
 */
export function resolveCollision(
  { isOutgoing, isAfterCollisionWindow }: CollidingConnection,
  other: CollidingConnection,
  isHigher: boolean,
  isGraceful: boolean,
): CollisionOutcome {
  switch (other.state) {
    case "Established": {
      const supersedesSession = isAfterCollisionWindow ? isGraceful : !isHigher && !isOutgoing;
      return supersedesSession ? "proceed" : "closeThis";
    }
    case "OpenConfirm":
    case "OpenSent":
      // If the peer opened both, it only knows the newer one.
      if (isOutgoing === other.isOutgoing)
        return other.state === "OpenConfirm" ? "closeOther" : "proceed";
      if (!isHigher) return "proceed";
      if (isOutgoing) return "closeOther";
      return other.state === "OpenConfirm" ? "closeThis" : "pause";
    default:
      return "proceed";
  }
}
