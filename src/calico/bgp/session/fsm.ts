// The BGP finite state machine (RFC 4271 section 8.2.2). It does no I/O.
//
// Like other implementations, it goes to Active instead of Idle when a connection attempt fails, so
// that the peer can still connect.
import {
  type BgpError,
  Cease,
  Code,
  Fsm as FsmError,
  type Notification,
  notification,
  Open,
} from "../model/notification.ts";
import type { Backoff } from "./backoff.ts";
import type { Effects, Event, State } from "./events.ts";
import { Timers } from "./timers.ts";

export interface FsmSettings {
  /** The proposed hold time in milliseconds. 0 disables it. */
  holdTime: number;
  /** Milliseconds between keepalives. Defaults to a third of the hold time. */
  keepaliveTime?: number;
  /** Milliseconds between two attempts to connect. */
  connectRetryTime: number;
  /**
   * Milliseconds to wait for the peer's OPEN before sending the local OPEN. 0 disables the delay.
   */
  delayOpenTime: number;
  /** Waits for the peer to connect. */
  passive: boolean;
  /** Milliseconds after which a passive session stops waiting and connects to the peer itself. */
  passiveTime?: number;
}

/** Milliseconds that a peer has to send its OPEN (RFC 4271 section 8.2.2 suggests 4 minutes). */
const LARGE_HOLD = 240_000;

export class Fsm {
  readonly timers: Timers;
  readonly #settings: FsmSettings;
  readonly #effects: Effects;
  #state: State = "Idle";
  /** Set for the second connection in a collision, which is not retried. */
  noRetry = false;
  readonly #backoff: Backoff;
  #hold = 0;
  #keepalive = 0;
  #establishedAt = Number.POSITIVE_INFINITY;

  /** @param backoff shared by all connections of the peer */
  constructor(settings: FsmSettings, effects: Effects, backoff: Backoff, random: () => number) {
    this.#settings = settings;
    this.#effects = effects;
    this.#backoff = backoff;
    this.timers = new Timers(random);
  }

  get state(): State {
    return this.#state;
  }

  /** The negotiated hold time in milliseconds. */
  get holdTime(): number {
    return this.#hold;
  }
  get keepaliveTime(): number {
    return this.#keepalive;
  }

  /** Returns how long the session has been established, in milliseconds. */
  uptime(now: number): number {
    return this.#state === "Established" ? now - this.#establishedAt : 0;
  }

  /** Fires the expired timers. */
  tick(now: number): void {
    for (let timer = this.timers.takeDue(now); timer; timer = this.timers.takeDue(now))
      this.handle({ type: "expired", timer }, now);
  }

  handle(event: Event, now: number): void {
    if (event.type === "stop") return this.#stop(event.reason);
    // In Idle these events are ignored, so the IdleHoldTimer keeps running.
    const isEnd = event.type === "automaticStop" || event.type === "collisionDump";
    if (isEnd) return this.#state === "Idle" ? undefined : this.#fail(event.reason, now);
    switch (this.#state) {
      case "Idle":
        return this.#idle(event, now);
      case "Connect":
      case "Active":
        return this.#connecting(event, now);
      case "OpenSent":
        return this.#openSent(event, now);
      case "OpenConfirm":
        return this.#openConfirm(event, now);
      case "Established":
        return this.#established(event, now);
    }
  }

  #idle(event: Event, now: number): void {
    const isStart =
      event.type === "start" || (event.type === "expired" && event.timer === "idleHold");
    if (!isStart) return;
    if (event.type === "start") this.#backoff.reset();
    this.timers.stopAll();
    if (event.type === "start" && event.after)
      return this.timers.start("idleHold", now, event.after);
    if (this.#settings.passive || (event.type === "start" && event.passive)) this.#state = "Active";
    else this.#connect(now);
    const { passive, passiveTime } = this.#settings;
    if (passive && passiveTime) this.timers.start("connectRetry", now, passiveTime);
  }

  #connect(now: number): void {
    this.#state = "Connect";
    this.timers.start("connectRetry", now, this.#settings.connectRetryTime, true);
    this.#effects.connect();
  }

  #connecting(event: Event, now: number): void {
    const { timers } = this;
    const delayed = timers.isRunning("delayOpen");
    switch (event.type) {
      case "expired":
        if (event.timer === "delayOpen") return this.#sendOpen(now);
        if (event.timer !== "connectRetry") return;
        this.#effects.disconnect();
        timers.stop("delayOpen");
        return this.#connect(now);
      case "connected":
        timers.stop("connectRetry");
        if (this.#settings.delayOpenTime === 0) return this.#sendOpen(now);
        return timers.start("delayOpen", now, this.#settings.delayOpenTime, true);
      case "disconnected":
        if (this.noRetry) return this.#fail(undefined, now);
        timers.stop("delayOpen");
        if (!this.#settings.passive)
          timers.start("connectRetry", now, this.#settings.connectRetryTime, true);
        this.#state = "Active";
        return;
      case "open":
        if (!delayed) return this.#fail(notification(Code.fsm), now);
        timers.stop("delayOpen");
        this.#effects.sendOpen();
        return this.#confirm(event.open.holdTime, now);
      case "start":
        return;
      default:
        return this.#fail(event.type === "invalidMessage" ? event.reason : undefined, now);
    }
  }

  #sendOpen(now: number): void {
    this.#effects.sendOpen();
    this.timers.start("hold", now, LARGE_HOLD);
    this.#state = "OpenSent";
  }

  /** Accepts the peer's OPEN. */
  #confirm(peerHoldSeconds: number, now: number): void {
    const { holdTime, keepaliveTime } = this.#settings;
    this.#hold = Math.min(holdTime, peerHoldSeconds * 1000);
    const third = Math.max(this.#hold === 0 ? 0 : 1000, Math.floor(this.#hold / 3));
    this.#keepalive = this.#hold === 0 ? 0 : Math.min(keepaliveTime ?? third, third);
    this.#effects.sendKeepalive();
    this.timers.start("keepalive", now, this.#keepalive, true);
    this.timers.start("hold", now, this.#hold);
    this.#state = "OpenConfirm";
  }

  #openSent(event: Event, now: number): void {
    switch (event.type) {
      case "expired":
        return event.timer === "hold" ? this.#fail(notification(Code.holdTimer), now) : undefined;
      case "open":
        return this.#confirm(event.open.holdTime, now);
      case "disconnected":
        if (this.noRetry) return this.#fail(undefined, now);
        this.timers.stopAll();
        if (!this.#settings.passive)
          this.timers.start("connectRetry", now, this.#settings.connectRetryTime, true);
        this.#state = "Active";
        return;
      case "keepalive":
      case "update":
        return this.#fail(notification(Code.fsm, FsmError.inOpenSent), now);
      default:
        return this.#handleClosingEvent(event, now);
    }
  }

  #openConfirm(event: Event, now: number): void {
    switch (event.type) {
      case "expired":
        return this.#timer(event.timer, now);
      case "keepalive":
        this.timers.start("hold", now, this.#hold);
        this.#state = "Established";
        this.#establishedAt = now;
        return this.#effects.established();
      case "open":
      case "update":
        return this.#fail(notification(Code.fsm, FsmError.inOpenConfirm), now);
      default:
        return this.#handleClosingEvent(event, now);
    }
  }

  #established(event: Event, now: number): void {
    switch (event.type) {
      case "expired":
        return this.#timer(event.timer, now);
      case "keepalive":
      case "update":
        return this.timers.start("hold", now, this.#hold);
      case "open":
        return this.#fail(notification(Code.fsm, FsmError.inEstablished), now);
      default:
        return this.#handleClosingEvent(event, now);
    }
  }

  #timer(timer: string, now: number): void {
    if (timer === "hold") return this.#fail(notification(Code.holdTimer), now);
    if (timer !== "keepalive") return;
    this.#effects.sendKeepalive();
    this.timers.start("keepalive", now, this.#keepalive, true);
  }

  /** Handles the events that end a connection from OpenSent on. */
  #handleClosingEvent(event: Event, now: number): void {
    if (event.type === "invalidMessage") return this.#fail(event.reason, now);
    if (event.type === "disconnected") return this.#fail(undefined, now);
    if (event.type === "notification") return this.#fail(undefined, now, event.notification);
  }

  #stop(reason: Notification): void {
    const { state } = this;
    if (state === "OpenSent" || state === "OpenConfirm" || state === "Established")
      this.#effects.sendNotification(reason);
    this.#enterIdle(state === "Established", true);
  }

  /**
   * @param reason the NOTIFICATION to send
   * @param received the peer's NOTIFICATION
   */
  #fail(reason: Notification | undefined, now: number, received?: Notification): void {
    const { state } = this;
    const isOpen = state === "OpenSent" || state === "OpenConfirm" || state === "Established";
    if (reason && isOpen) this.#effects.sendNotification(reason);
    const uptime = this.uptime(now);
    this.#enterIdle(
      state === "Established",
      (reason !== undefined && isOpen) || received !== undefined,
    );
    if (this.noRetry || state === "Idle") return;
    // A version error is retried immediately (event 24).
    const isVersion = received?.code === Code.open && received.subcode === Open.unsupportedVersion;
    this.timers.start(
      "idleHold",
      now,
      isVersion ? 1 : this.#backoff.nextIdleHoldTime(uptime),
      true,
    );
  }

  #enterIdle(wasEstablished: boolean, notified: boolean): void {
    this.timers.stopAll();
    this.#effects.disconnect();
    this.#state = "Idle";
    if (wasEstablished) this.#effects.down(notified);
  }
}

export const errorEvent = (error: BgpError): Event => ({
  type: "invalidMessage",
  reason: error.notification,
});

export const collisionNotification: Notification = notification(
  Code.cease,
  Cease.collisionResolution,
);
