// The session with one peer. It has a second connection during a collision (RFC 4271 section 6.8).

import { copyBytes } from "../../../platform/bytes.ts";
import type { Family } from "../model/family.ts";
import { BgpError, Cease, Code, describe, type Notification, Open } from "../model/notification.ts";
import {
  decodeNotification,
  decodeRouteRefresh,
  encodeNotification,
} from "../wire/control-messages.ts";
import { keepalive, type Message, MessageFramer, MessageType } from "../wire/frame.ts";
import {
  type Capabilities,
  CapabilityCode,
  decodeOpen,
  encodeOpen,
  type OpenMessage,
} from "../wire/open.ts";
import type { Session } from "../wire/session.ts";
import { decodeUpdate, type UpdateMessage } from "../wire/update.ts";
import { Backoff } from "./backoff.ts";
import { type CollidingConnection, resolveCollision } from "./collision.ts";
import type { Effects, State } from "./events.ts";
import { collisionNotification, errorEvent, Fsm, type FsmSettings } from "./fsm.ts";

export interface PeerSettings extends FsmSettings {
  localAs: number;
  /** Undefined accepts any AS other than the local one. */
  remoteAs?: number;
  /** The local BGP Identifier. */
  identifier: number;
  /** The initial and maximum backoff after a failure, in milliseconds. */
  idleHoldTime: readonly [first: number, max: number];
}

export interface NegotiatedSession extends Session {
  remoteAs: number;
  remoteIdentifier: number;
  remoteCapabilities: Capabilities;
}

/** Connections are identified by IDs, which connect() or the accepting side assigns. */
export interface PeerEffects {
  /** Starts connecting, and returns the connection's ID. */
  connect(): number;
  send(connection: number, bytes: Uint8Array): void;
  /** Closes the connection after its pending writes have been flushed. */
  close(connection: number): void;
  /** Returns the capabilities for each OPEN. */
  capabilities(): Capabilities;
  established(session: NegotiatedSession): void;
  /** @param notified whether a NOTIFICATION was exchanged, which rules out a graceful restart */
  down(notified: boolean): void;
  update(message: UpdateMessage): void;
  refresh(family: Family): void;
}

/**
 * While one connection of a collision is paused, the other connection must receive OPEN within this
 * many milliseconds.
 */
const COLLISION_OPEN_TIMEOUT = 5000;
/**
 * A connection within this many milliseconds of a session's start counts as a collision, not as a
 * restart.
 */
const COLLISION_WINDOW = 1000;
/** A paused connection buffers an OPEN and a KEEPALIVE. */
const MAX_BUFFERED_MESSAGES = 2;

interface Connection extends Omit<CollidingConnection, "state"> {
  /** The connection ID, or 0 while there is no connection. */
  id: number;
  fsm: Fsm;
  frames: MessageFramer;
  /**
   * The messages that are buffered while the connection is paused during a collision. Undefined if
   * it is not paused.
   */
  bufferedMessages?: Message[] | undefined;
  sent?: Capabilities | undefined;
  open?: OpenMessage | undefined;
  /** Derived from both OPEN messages. */
  session?: NegotiatedSession | undefined;
}

/** Resets all per-connection state. */
function resetConnection(connection: Connection, id: number, isOutgoing: boolean): void {
  const initial = {
    bufferedMessages: undefined,
    sent: undefined,
    open: undefined,
    session: undefined,
  };
  Object.assign(connection, {
    id,
    isOutgoing,
    isAfterCollisionWindow: false,
    frames: new MessageFramer(),
    ...initial,
  });
}

export class Peer {
  readonly #settings: PeerSettings;
  readonly #effects: PeerEffects;
  readonly #random: () => number;
  readonly #backoff: Backoff;
  #main: Connection;
  #other: Connection | undefined;
  /** Why the last session or attempt failed. */
  lastError: string | undefined;
  /** The number of BGP messages received and sent. */
  readonly messageCounts = { received: 0, sent: 0 };

  constructor(settings: PeerSettings, effects: PeerEffects, random: () => number) {
    this.#settings = settings;
    this.#effects = effects;
    this.#random = random;
    this.#backoff = new Backoff(settings.idleHoldTime);
    this.#main = this.#createConnection();
  }

  get state(): State {
    return this.#main.fsm.state;
  }
  get holdTime(): number {
    return this.#main.fsm.holdTime;
  }
  get keepaliveTime(): number {
    return this.#main.fsm.keepaliveTime;
  }
  /** The ID of the main connection, or 0. */
  get connection(): number {
    return this.#main.id;
  }

  /** @param after a delay in milliseconds, which another start() cancels */
  start(now: number, after = 0): void {
    this.#main.fsm.handle({ type: "start", after }, now);
  }

  stop(reason: Notification, now: number): void {
    for (const connection of this.#connections())
      connection.fsm.handle({ type: "stop", reason }, now);
    this.#other = undefined;
  }

  /** Ends the session, and retries after the backoff. */
  reset(reason: Notification, now: number): void {
    this.#main.fsm.handle({ type: "automaticStop", reason }, now);
  }

  nextDeadline(): number {
    const main = this.#main.fsm.timers.nextDeadline();
    return this.#other ? Math.min(main, this.#other.fsm.timers.nextDeadline()) : main;
  }

  tick(now: number): void {
    for (const { fsm } of this.#connections()) fsm.tick(now);
    this.#resumePaused(now);
  }

  /** An outgoing connection was established. */
  onConnected(id: number, now: number): void {
    this.#withConnection(id, now, (connection) => {
      // This connection is needed only if the other one fails.
      if (this.#otherConnection(connection)?.fsm.state === "OpenConfirm")
        connection.bufferedMessages = [];
      else connection.fsm.handle({ type: "connected" }, now);
    });
  }

  /** Handles an incoming connection. Returns false if it is rejected. */
  accept(id: number, now: number): boolean {
    const main = this.#main;
    if (main.fsm.state === "Idle") return false;
    if (main.fsm.state === "Active" && main.id === 0) {
      resetConnection(main, id, false);
      main.fsm.handle({ type: "connected" }, now);
      return true;
    }
    // Close any earlier second connection: the peer has opened a new connection, so it has
    // abandoned the earlier one.
    this.#other?.fsm.handle({ type: "collisionDump", reason: collisionNotification }, now);
    const other = this.#createConnection();
    resetConnection(other, id, false);
    other.isAfterCollisionWindow = main.fsm.uptime(now) > COLLISION_WINDOW;
    other.fsm.noRetry = true;
    this.#other = other;
    other.fsm.handle({ type: "start", passive: true }, now);
    other.fsm.handle({ type: "connected" }, now);
    return true;
  }

  /** A connection or an attempt has ended. */
  onClosed(id: number, now: number, reason?: string): void {
    this.#withConnection(id, now, (connection) => {
      if (reason !== undefined) this.#recordError(connection, reason);
      connection.id = 0;
      connection.bufferedMessages = undefined;
      connection.fsm.handle({ type: "disconnected" }, now);
    });
  }

  onData(id: number, bytes: Uint8Array, now: number): void {
    this.#withConnection(id, now, (connection) => {
      try {
        connection.frames.push(bytes, (message) => {
          this.messageCounts.received++;
          this.#handleMessage(connection, message, now);
          return connection.id === id;
        });
      } catch (error) {
        if (!(error instanceof BgpError)) throw error;
        this.#recordError(connection, error.message);
        connection.fsm.handle(errorEvent(error), now);
      }
    });
  }

  /** Sends a message over the session. */
  send(bytes: Uint8Array): void {
    this.#send(this.#main, bytes);
  }

  /**
   * Sets `lastError`. Errors on the second connection are ignored while the main connection is
   * established.
   */
  #recordError(connection: Connection, reason: string): void {
    if (connection === this.#main || this.state !== "Established") this.lastError = reason;
  }

  #connections(): Connection[] {
    return this.#other ? [this.#main, this.#other] : [this.#main];
  }

  #withConnection(id: number, now: number, act: (connection: Connection) => void): void {
    const connection = this.#connections().find((c) => c.id === id);
    if (!connection) return;
    act(connection);
    this.#resumePaused(now);
  }

  #otherConnection(connection: Connection): Connection | undefined {
    return connection === this.#main ? this.#other : this.#main;
  }

  /**
   * Discards the second connection if it is Idle, and resumes a paused connection if the competing
   * connection has failed.
   */
  #resumePaused(now: number): void {
    if (this.#other?.fsm.state === "Idle") this.#other = undefined;
    for (const connection of this.#connections()) {
      const { bufferedMessages, id, fsm } = connection;
      const competing = this.#otherConnection(connection)?.fsm.state;
      if (
        !bufferedMessages ||
        competing === "OpenSent" ||
        competing === "OpenConfirm" ||
        competing === "Established"
      )
        continue;
      connection.bufferedMessages = undefined;
      if (fsm.state === "Connect") fsm.handle({ type: "connected" }, now);
      for (const message of bufferedMessages)
        if (connection.id === id) this.#handleMessage(connection, message, now);
    }
  }

  #handleMessage(connection: Connection, message: Message, now: number): void {
    const { fsm, bufferedMessages } = connection;
    const { type, body } = message;
    const isHandshake = type === MessageType.open || type === MessageType.keepalive;
    if (bufferedMessages && isHandshake && bufferedMessages.length < MAX_BUFFERED_MESSAGES)
      return void bufferedMessages.push({ type, body: copyBytes(body) });
    switch (type) {
      case MessageType.open:
        return this.#handleOpen(connection, message, now);
      case MessageType.keepalive:
        return fsm.handle({ type: "keepalive" }, now);
      case MessageType.notification: {
        const notification = decodeNotification(body);
        this.#recordError(connection, `Received: ${describe(notification)}`);
        // The peer continues on the other connection, so this must not discard its routes.
        const isCollision =
          notification.code === Code.cease && notification.subcode === Cease.collisionResolution;
        if (isCollision) this.#demote(connection);
        const isConnectionSwitch = fsm.state === "Established" && isCollision;
        return fsm.handle(
          isConnectionSwitch ? { type: "disconnected" } : { type: "notification", notification },
          now,
        );
      }
    }
    fsm.handle({ type: "update" }, now);
    if (fsm.state !== "Established") return;
    if (type === MessageType.update)
      return this.#effects.update(decodeUpdate(body, this.#session(connection)));
    const family = decodeRouteRefresh(body);
    if (family !== undefined && this.#session(connection).families.has(family))
      this.#effects.refresh(family);
  }

  #handleOpen(connection: Connection, message: Message, now: number): void {
    const open = decodeOpen(message.body);
    const { localAs, remoteAs, identifier } = this.#settings;
    const isExpected = remoteAs === undefined ? open.as !== localAs : open.as === remoteAs;
    if (!isExpected || open.as === 0) throw new BgpError(Code.open, Open.badPeerAs);
    // Identifiers must be unique within an AS (RFC 6286).
    if (open.as === localAs && open.identifier === identifier)
      throw new BgpError(Code.open, Open.badIdentifier);
    if (connection.fsm.state === "OpenSent" || connection.fsm.timers.isRunning("delayOpen")) {
      connection.sent ??= this.#effects.capabilities();
      const wanted = [...connection.sent.families];
      if (!wanted.some((family) => open.capabilities.families.has(family))) {
        const data = wanted.flatMap((family) => [
          CapabilityCode.multiprotocol,
          4,
          0,
          family + 1,
          0,
          1,
        ]);
        throw new BgpError(Code.open, Open.unsupportedCapability, Uint8Array.from(data));
      }
      connection.open = open;
      const competing = this.#otherConnection(connection);
      if (competing && !this.#survivesCollision(connection, competing, open, now)) {
        if (connection.bufferedMessages)
          connection.bufferedMessages.push({ ...message, body: copyBytes(message.body) });
        return;
      }
    }
    connection.fsm.handle({ type: "open", open }, now);
  }

  /** Resolves a collision, and returns whether this connection continues now. */
  #survivesCollision(
    connection: Connection,
    competing: Connection,
    open: OpenMessage,
    now: number,
  ): boolean {
    const isGraceful =
      open.capabilities.gracefulRestart !== undefined &&
      competing.open?.capabilities.gracefulRestart !== undefined;
    const toColliding = ({
      isOutgoing,
      isAfterCollisionWindow,
      fsm,
    }: Connection): CollidingConnection => ({
      isOutgoing,
      isAfterCollisionWindow,
      state: fsm.state,
    });
    const verdict = resolveCollision(
      toColliding(connection),
      toColliding(competing),
      this.#isHigherThan(open),
      isGraceful,
    );
    if (verdict === "pause") {
      connection.bufferedMessages = [];
      competing.fsm.timers.start("hold", now, COLLISION_OPEN_TIMEOUT);
    }
    if (verdict === "closeOther") this.#collisionDump(competing, now);
    if (verdict === "closeThis") this.#collisionDump(connection, now);
    return verdict === "proceed" || verdict === "closeOther";
  }

  /** Equal identifiers are ordered by AS number (RFC 6286 section 2.3). */
  #isHigherThan({ identifier, as }: OpenMessage): boolean {
    const local = this.#settings;
    return local.identifier === identifier ? local.localAs > as : local.identifier > identifier;
  }

  #collisionDump(connection: Connection, now: number): void {
    this.#demote(connection);
    connection.fsm.handle({ type: "collisionDump", reason: collisionNotification }, now);
  }

  /** Promotes the other connection before this one is closed. */
  #demote(connection: Connection): void {
    if (connection === this.#main && this.#other) this.#promote(this.#other);
  }

  /** Makes a connection the main one. */
  #promote(connection: Connection): void {
    if (connection === this.#main) return;
    const before = this.#main;
    before.fsm.noRetry = true;
    connection.fsm.noRetry = false;
    this.#main = connection;
    this.#other = before;
  }

  #closeOtherConnection(connection: Connection): void {
    const competing = this.#other;
    if (!competing) return;
    const { state } = competing.fsm;
    // The peer has the higher identifier, and will close one of the two.
    const isOpen = state === "OpenSent" || state === "OpenConfirm";
    if (
      isOpen &&
      connection.isOutgoing &&
      !competing.isOutgoing &&
      !this.#isHigherThan(connection.open!)
    )
      return;
    // Close a session from before the peer's restart without a NOTIFICATION, so that its routes are
    // retained.
    competing.fsm.handle(
      state === "Established"
        ? { type: "disconnected" }
        : { type: "stop", reason: collisionNotification },
      0,
    );
    this.#other = undefined;
  }

  #createConnection(): Connection {
    const effects = this.#effects;
    const connection = {
      id: 0,
      isOutgoing: true,
      isAfterCollisionWindow: false,
      frames: new MessageFramer(),
    } as Connection;
    const close = () => {
      const { id } = connection;
      connection.id = 0;
      connection.bufferedMessages = undefined;
      if (id !== 0) effects.close(id);
    };
    const fsmEffects: Effects = {
      connect: () => {
        resetConnection(connection, effects.connect(), true);
      },
      disconnect: close,
      sendOpen: () => {
        const { localAs, holdTime, identifier } = this.#settings;
        connection.sent = effects.capabilities();
        const open = {
          as: localAs,
          holdTime: Math.round(holdTime / 1000),
          identifier,
          capabilities: connection.sent,
        };
        this.#send(connection, encodeOpen(open));
      },
      sendKeepalive: () => this.#send(connection, keepalive),
      sendNotification: (notification) => {
        // Only errors on the main connection are reported as the session's last error.
        if (connection === this.#main) this.lastError = describe(notification);
        this.#send(connection, encodeNotification(notification));
      },
      established: () => {
        this.#promote(connection);
        this.#closeOtherConnection(connection);
        this.lastError = undefined;
        effects.established(this.#session(connection));
      },
      down: (notified) => effects.down(notified),
    };
    connection.fsm = new Fsm(this.#settings, fsmEffects, this.#backoff, this.#random);
    return connection;
  }

  #send(connection: Connection, bytes: Uint8Array): void {
    if (connection.id === 0) return;
    this.messageCounts.sent++;
    this.#effects.send(connection.id, bytes);
  }

  #session(connection: Connection): NegotiatedSession {
    connection.session ??= this.#negotiate(connection);
    return connection.session;
  }

  #negotiate({ sent, open }: Connection): NegotiatedSession {
    const [ours, remoteCapabilities] = [sent!, open!.capabilities];
    const commonFamilies = new Set(
      [...ours.families].filter((family) => remoteCapabilities.families.has(family)),
    );
    const paths = (from: Capabilities, to: Capabilities) =>
      new Set(
        [...commonFamilies].filter(
          (family) => from.addPath.get(family)?.send && to.addPath.get(family)?.receive,
        ),
      );
    return {
      internal: open!.as === this.#settings.localAs,
      fourOctetAs: ours.fourOctetAs && remoteCapabilities.fourOctetAs,
      extendedNextHop: ours.extendedNextHop && remoteCapabilities.extendedNextHop,
      families: commonFamilies,
      addPathReceive: paths(remoteCapabilities, ours),
      addPathSend: paths(ours, remoteCapabilities),
      remoteAs: open!.as,
      remoteIdentifier: open!.identifier,
      remoteCapabilities,
    };
  }
}
