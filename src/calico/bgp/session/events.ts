// The FSM's events, annotated with their numbers in RFC 4271 section 8.1.
import type { Notification } from "../model/notification.ts";
import type { OpenMessage } from "../wire/open.ts";

export const states = ["Idle", "Connect", "Active", "OpenSent", "OpenConfirm", "Established"] as const;
export type State = (typeof states)[number];

export type Event =
  /** 1 and 3 to 7: a manual or automatic start, optionally delayed by `after` milliseconds. */
  | { type: "start"; passive?: boolean; after?: number }
  /** 2 */
  | { type: "stop"; reason: Notification }
  /** 8 */
  | { type: "automaticStop"; reason: Notification }
  /** 9 to 13 */
  | { type: "expired"; timer: TimerName }
  /** 16 and 17: an outgoing or incoming connection. Events 14 and 15 are handled before the FSM. */
  | { type: "connected" }
  /** 18 */
  | { type: "disconnected" }
  /** 19 and 20 */
  | { type: "open"; open: OpenMessage }
  /** 21, 22 and 28: an invalid message, with the NOTIFICATION to send. */
  | { type: "wrongMessage"; reason: Notification }
  /** 23 */
  | { type: "collisionDump"; reason: Notification }
  /** 24 and 25 */
  | { type: "notification"; notification: Notification }
  /** 26 */
  | { type: "keepalive" }
  /** 27, and ROUTE-REFRESH */
  | { type: "update" };

export type TimerName = "connectRetry" | "hold" | "keepalive" | "delayOpen" | "idleHold";

/** The FSM's actions. */
export interface Effects {
  connect(): void;
  /** Closes the connection after pending writes, or aborts the attempt. */
  disconnect(): void;
  sendOpen(): void;
  sendKeepalive(): void;
  sendNotification(notification: Notification): void;
  established(): void;
  /** The session left Established. `notified` is true if a NOTIFICATION was sent or received. */
  down(notified: boolean): void;
}
