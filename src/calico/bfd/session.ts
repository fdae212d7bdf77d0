// The state machine of a BFD session in asynchronous mode (RFC 5880 section 6). It does no I/O.
import { type ControlPacket, Diagnostic, State } from "./packet.ts";

/** Intervals are in milliseconds. */
export interface BfdTimers {
  minimumRecvInterval: number;
  /** The transmit intervals while the session is up, and while it is not. */
  minimumSendInterval: number;
  idleSendInterval: number;
  /** The peer declares the session down after this many intervals without a packet. */
  multiplier: number;
}

export interface SessionEffects {
  send(packet: ControlPacket): void;
  /**
   * Called when the session enters or leaves Up. `diagnostic` is administrativelyDown if the peer
   * sent AdminDown.
   */
  onStateChange(state: State, diagnostic: number): void;
}

/** The transmit interval must be at least a second while the session is not up (section 6.8.3). */
const MIN_IDLE_INTERVAL = 1000;
/**
 * Intervals are shortened by up to 25%, and by at least 10% if the multiplier is 1 (section 6.8.7).
 */
const jitter = { max: 0.25, min: 0.1 } as const;

const micro = (ms: number) => Math.round(ms * 1000);

export class BfdSession {
  readonly discriminator: number;
  readonly #effects: SessionEffects;
  readonly #random: () => number;
  #timers: BfdTimers;
  #state: State = State.down;
  #diagnostic: number = Diagnostic.none;
  /** The peer's last packet, until the detection time expires. */
  #remote: ControlPacket | undefined;
  /** Whether a Poll Sequence is in progress. */
  #isPolling = false;
  /**
   * The transmit and receive intervals in effect. A longer `tx` or shorter `rx` applies only after
   * the Poll Sequence (section 6.8.3).
   */
  #tx: number;
  #rx: number;
  #sentAt: number;
  #sendAt: number;
  /** The interval from which `sendAt` was computed. */
  #interval = 0;
  #expiresAt = Number.POSITIVE_INFINITY;

  constructor(
    discriminator: number,
    timers: BfdTimers,
    effects: SessionEffects,
    random: () => number,
    now: number,
  ) {
    this.discriminator = discriminator;
    this.#timers = timers;
    this.#effects = effects;
    this.#random = random;
    this.#tx = this.#desiredTx;
    this.#rx = timers.minimumRecvInterval;
    this.#sentAt = this.#sendAt = now;
  }

  get state(): State {
    return this.#state;
  }

  /** Whether the peer's BFD is independent of its control plane (the C bit). */
  get isControlPlaneIndependent(): boolean {
    return this.#remote?.controlPlaneIndependent ?? false;
  }

  /** The transmit interval in milliseconds, before jitter. It is 0 if the peer wants no packets. */
  get sendInterval(): number {
    const remote = this.#remote;
    if (!remote) return this.#tx;
    const isDemand = remote.demand && remote.state === State.up && this.#state === State.up;
    return isDemand || remote.requiredRx === 0 ? 0 : Math.max(this.#tx, remote.requiredRx / 1000);
  }

  /** In milliseconds, or 0 if nothing has been received. */
  get detectionTime(): number {
    return this.#remote
      ? this.#remote.multiplier * Math.max(this.#rx, this.#remote.desiredTx / 1000)
      : 0;
  }

  get #desiredTx(): number {
    const { minimumSendInterval: up, idleSendInterval: idle } = this.#timers;
    return this.#state === State.up ? up : Math.max(idle, MIN_IDLE_INTERVAL);
  }

  nextDeadline(): number {
    return Math.min(this.#sendAt, this.#expiresAt);
  }

  tick(now: number): void {
    if (now >= this.#expiresAt) {
      this.#expiresAt = Number.POSITIVE_INFINITY;
      this.#remote = undefined;
      if (this.#state !== State.down) this.#transition(State.down, Diagnostic.timeExpired, now);
    }
    if (now >= this.#sendAt) this.#send(now);
  }

  /** Changes the timers without interrupting the session. */
  configure(timers: BfdTimers, now: number): void {
    this.#timers = timers;
    this.#renegotiate();
    this.#send(now);
  }

  /** Sends AdminDown, which the peer does not treat as a failure. */
  adminDown(): void {
    this.#state = State.adminDown;
    this.#diagnostic = Diagnostic.administrativelyDown;
    this.#effects.send(this.#packet(false));
  }

  handlePacket(packet: ControlPacket, now: number): void {
    this.#remote = packet;
    if (packet.final && this.#isPolling) this.#commitTimers();
    this.#updateState(packet, now);
    this.#expiresAt = now + this.detectionTime;
    if (packet.poll) this.#effects.send(this.#packet(true));
    if (this.sendInterval !== this.#interval) this.#schedule();
  }

  /** The state machine of section 6.8.6. */
  #updateState({ state }: ControlPacket, now: number): void {
    const local = this.#state;
    if (state === State.adminDown) {
      if (local !== State.down) this.#transition(State.down, Diagnostic.administrativelyDown, now);
    } else if (local === State.down) {
      if (state === State.down) this.#transition(State.init, Diagnostic.none, now);
      else if (state === State.init) this.#transition(State.up, Diagnostic.none, now);
    } else if (local === State.init) {
      if (state !== State.down) this.#transition(State.up, Diagnostic.none, now);
    } else if (state === State.down) this.#transition(State.down, Diagnostic.neighborDown, now);
  }

  /** @param diagnostic administrativelyDown if the peer sent AdminDown */
  #transition(state: State, diagnostic: number, now: number): void {
    const before = this.#state;
    this.#state = state;
    this.#diagnostic =
      diagnostic === Diagnostic.administrativelyDown ? Diagnostic.neighborDown : diagnostic;
    this.#renegotiate();
    // Send the new state immediately.
    this.#send(now);
    if (before === State.up || state === State.up) this.#effects.onStateChange(state, diagnostic);
  }

  #renegotiate(): void {
    if (this.#state !== State.up) return this.#commitTimers();
    const [tx, rx] = [this.#desiredTx, this.#timers.minimumRecvInterval];
    this.#isPolling ||= tx !== this.#tx || rx !== this.#rx;
    // Sending faster and waiting longer are safe before the peer has confirmed the change.
    this.#tx = Math.min(tx, this.#tx);
    this.#rx = Math.max(rx, this.#rx);
  }

  #commitTimers(): void {
    this.#isPolling = false;
    [this.#tx, this.#rx] = [this.#desiredTx, this.#timers.minimumRecvInterval];
  }

  #send(now: number): void {
    this.#effects.send(this.#packet(false));
    this.#sentAt = now;
    this.#schedule();
  }

  #schedule(): void {
    const minJitter = this.#timers.multiplier === 1 ? jitter.min : 0;
    const jitterFactor = 1 - minJitter - (jitter.max - minJitter) * this.#random();
    this.#interval = this.sendInterval;
    this.#sendAt =
      this.#interval === 0
        ? Number.POSITIVE_INFINITY
        : this.#sentAt + this.#interval * jitterFactor;
  }

  #packet(final: boolean): ControlPacket {
    return {
      diagnostic: this.#diagnostic,
      state: this.#state,
      poll: this.#isPolling && !final,
      final,
      controlPlaneIndependent: false,
      demand: false,
      multiplier: this.#timers.multiplier,
      myDiscriminator: this.discriminator,
      yourDiscriminator: this.#remote?.myDiscriminator ?? 0,
      desiredTx: micro(this.#desiredTx),
      requiredRx: micro(this.#timers.minimumRecvInterval),
    };
  }
}
