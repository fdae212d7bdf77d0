// The FSM's events, annotated with their numbers in RFC 4271 section 8.1.
import type { Notification } from "../model/notification.ts";
import type { OpenMessage } from "../wire/open.ts";

export const states = [
  "Idle",
  "Connect",
  "Active",
  "OpenSent",
  "OpenConfirm",
  "Established",
] as const;
export type State = (typeof states)[number];

export type Event =
  /**
   * Events 1 and 3 to 7: a manual or automatic start, optionally delayed by `after` milliseconds.
   */
  | { type: "start"; passive?: boolean; after?: number }
  /** Event 2: ManualStop. */
  | { type: "stop"; reason: Notification }
  /** Event 8: AutomaticStop. */
  | { type: "automaticStop"; reason: Notification }
  /** Events 9 to 13: a timer has expired. */
  | { type: "expired"; timer: TimerName }
  /**
   * Events 16 and 17: an outgoing or incoming connection. Events 14 and 15 are handled before the
   * FSM.
   */
  | { type: "connected" }
  /** Event 18: TcpConnectionFails. */
  | { type: "disconnected" }
  /** Events 19 and 20: BGPOpen. */
  | { type: "open"; open: OpenMessage }
  /** Events 21, 22 and 28: an invalid message, with the NOTIFICATION to send. */
  | { type: "invalidMessage"; reason: Notification }
  /** Event 23: OpenCollisionDump. */
  | { type: "collisionDump"; reason: Notification }
  /** Events 24 and 25: NotifMsgVerErr and NotifMsg. */
  | { type: "notification"; notification: Notification }
  /** Event 26: KeepAliveMsg. */
  | { type: "keepalive" }
  /** Event 27: UpdateMsg. A ROUTE-REFRESH counts as one too. */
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
