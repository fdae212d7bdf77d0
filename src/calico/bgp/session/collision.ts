// Connection collision detection (RFC 4271 section 6.8).
//
// In the RFC, each side decides from the messages that it has received, so both connections can be lost in a race.
// Here, only the speaker with the higher identifier decides, and it confirms a connection only once the other cannot
// succeed. The other speaker keeps both until one is closed.
import type { State } from "./events.ts";

export interface Contender {
  state: State;
  /** Whether this side initiated the connection. */
  ours: boolean;
  /** Whether the connection arrived well after a session was established, which suggests that the peer restarted. */
  isLate: boolean;
}

export type Verdict =
  | "goes on"
  /** The connection is paused until the other one has ended. */
  | "waits"
  /** The other connection is closed. */
  | "replaces"
  | "ends";

/**
 * Decides what happens to a connection that has received OPEN while another exists.
 * @param isHigher whether this speaker has the higher identifier
 * @param isGraceful whether both sides support graceful restart (RFC 4724 section 4.2)
 */
export function resolveCollision({ ours, isLate }: Contender, rival: Contender, isHigher: boolean, isGraceful: boolean): Verdict {
  switch (rival.state) {
    case "Established": {
      const supersedesSession = isLate ? isGraceful : !isHigher && !ours;
      return supersedesSession ? "goes on" : "ends";
    }
    case "OpenConfirm":
    case "OpenSent":
      // If the peer opened both, it only knows the newer one.
      if (ours === rival.ours) return rival.state === "OpenConfirm" ? "replaces" : "goes on";
      if (!isHigher) return "goes on";
      if (ours) return "replaces";
      return rival.state === "OpenConfirm" ? "ends" : "waits";
    default:
      return "goes on";
  }
}
