// A server's connection timeouts: handshake, idle, maximum age, and clients that do not read.
import { ErrorCode, Http2Error } from "../model/http2-errors.ts";

export interface ConnectionLimits {
  /**
   * The timeout in milliseconds for the TLS handshake and the first HTTP/2 frame or HTTP/1.1
   * request head. Default 120 000.
   */
  handshakeTimeout?: number;
  /** Milliseconds without a stream after which a connection is drained. Default: never. */
  maxIdle?: number;
  /** Milliseconds after which a connection is drained, with 10% jitter. Default: never. */
  maxAge?: number;
  /** Milliseconds for open streams to finish after `maxAge`. Default: no limit. */
  maxAgeGrace?: number;
  /**
   * A connection is closed if a backlog above this size makes no progress for `stallTimeout`.
   * Default 16 MiB.
   */
  stallBytes?: number;
  /** The timeout for `stallBytes`, in milliseconds. Default 60 000. */
  stallTimeout?: number;
  /** Milliseconds for an ended connection to flush its last frames. Default 5,000. */
  lingerTimeout?: number;
}

/** The view of a connection that ConnectionTimeouts needs to enforce its limits. */
export interface TimedConnection {
  readonly connection: {
    readonly ended: boolean;
    /** The first frame or request head has arrived. */
    readonly established: boolean;
    readonly streams: number;
    /** Changes with each new stream, which reveals streams that ended between two sweeps. */
    readonly lastStreamId: number;
    /** Unsent bytes. */
    readonly backlog: number;
    /** Changes whenever bytes are sent. */
    readonly progress: number;
    drain(): void;
    close(error: Http2Error): void;
  };
  terminate(): void;
}

interface Activity {
  readonly openedAt: number;
  /** When the connection reaches its maximum age. */
  readonly expiresAt: number;
  idleSince: number;
  lastStreamId: number;
  draining: boolean;
  progress: number;
  progressAt: number;
  endedAt: number | undefined;
}

/** Enforces ConnectionLimits on each sweep(). It has no timer. */
export class ConnectionTimeouts {
  limits: ConnectionLimits;
  readonly #now: () => number;
  readonly #random: () => number;
  readonly #records = new Map<TimedConnection, Activity>();

  /**
   * @param now milliseconds
   * @param random from 0 to 1, for jitter
   */
  constructor(limits: ConnectionLimits, now: () => number, random: () => number) {
    this.limits = limits;
    this.#now = now;
    this.#random = random;
  }

  /** The sweep interval that the limits require, in milliseconds. */
  get interval(): number {
    const { handshakeTimeout, maxIdle, maxAge, maxAgeGrace, stallTimeout, lingerTimeout } =
      this.limits;
    const shortest = Math.min(
      ...[
        handshakeTimeout,
        maxIdle,
        maxAge,
        maxAgeGrace,
        stallTimeout,
        lingerTimeout,
        60_000,
      ].filter((t) => t !== undefined),
    );
    return Math.max(5, shortest / 4);
  }

  get size(): number {
    return this.#records.size;
  }

  watch(timed: TimedConnection): void {
    const now = this.#now();
    const expiresAt =
      now + (this.limits.maxAge ?? Number.POSITIVE_INFINITY) * (0.9 + 0.2 * this.#random());
    this.#records.set(timed, {
      openedAt: now,
      expiresAt,
      idleSince: now,
      lastStreamId: 0,
      draining: false,
      progress: 0,
      progressAt: now,
      endedAt: undefined,
    });
  }

  unwatch(timed: TimedConnection): void {
    this.#records.delete(timed);
  }

  sweep(): void {
    const now = this.#now();
    for (const [timed, record] of this.#records) this.#check(timed, record, now);
  }

  #check(timed: TimedConnection, record: Activity, now: number): void {
    const {
      handshakeTimeout = 120_000,
      maxIdle = Number.POSITIVE_INFINITY,
      maxAgeGrace = Number.POSITIVE_INFINITY,
    } = this.limits;
    const { connection } = timed;
    if (connection.ended) {
      record.endedAt ??= now;
      if (now - record.endedAt >= (this.limits.lingerTimeout ?? 5000)) timed.terminate();
      return;
    }
    if (!connection.established) {
      if (now - record.openedAt >= handshakeTimeout)
        abortConnection(timed, "no request within the time for a handshake");
      return;
    }
    const { stallBytes = 16 * 1024 * 1024, stallTimeout = 60_000 } = this.limits;
    if (connection.progress !== record.progress || connection.backlog <= stallBytes) {
      record.progress = connection.progress;
      record.progressAt = now;
    } else if (now - record.progressAt >= stallTimeout)
      return abortConnection(timed, "the peer is not reading its responses");
    if (connection.streams > 0 || connection.lastStreamId !== record.lastStreamId)
      record.idleSince = now;
    record.lastStreamId = connection.lastStreamId;
    const isExpired = now >= record.expiresAt;
    if (!record.draining && (isExpired || now - record.idleSince >= maxIdle)) {
      record.draining = true;
      connection.drain();
    }
    if (isExpired && now - record.expiresAt >= maxAgeGrace)
      abortConnection(timed, "the connection has reached its age");
  }
}

function abortConnection(timed: TimedConnection, reason: string): void {
  timed.connection.close(new Http2Error(ErrorCode.ENHANCE_YOUR_CALM, reason));
  timed.terminate();
}

/** Sweeps on a timer while there are connections. */
export class TimeoutTimer {
  readonly #timeouts: ConnectionTimeouts;
  #timer: Timer | undefined;

  constructor(limits: ConnectionLimits) {
    this.#timeouts = new ConnectionTimeouts(limits, () => performance.now(), Math.random);
  }

  watch(timed: TimedConnection): void {
    this.#timeouts.watch(timed);
    if (!this.#timer) this.#startTimer();
  }

  useLimits(limits: ConnectionLimits): void {
    const { interval } = this.#timeouts;
    this.#timeouts.limits = limits;
    if (this.#timer && interval !== this.#timeouts.interval) this.#startTimer();
  }

  #startTimer(): void {
    clearInterval(this.#timer);
    this.#timer = setInterval(() => this.#timeouts.sweep(), this.#timeouts.interval);
    this.#timer.unref();
  }

  unwatch(timed: TimedConnection): void {
    this.#timeouts.unwatch(timed);
    if (this.#timeouts.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
