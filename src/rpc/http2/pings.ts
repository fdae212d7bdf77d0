import { ErrorCode, Http2Error } from "../model/http2-errors.ts";

/** How often a client may send PING (grpc/grpc, doc/keepalive.md; grpc-go's EnforcementPolicy). */
export interface PingPolicy {
  /** The minimum interval between pings, in milliseconds. Default 300,000; etcd uses 5,000. */
  minInterval?: number;
  /**
   * Also applies `minInterval` while no stream is open. Otherwise an idle client may ping once in
   * two hours. Default false.
   */
  withoutStreams?: boolean;
}

const IDLE_MIN_INTERVAL_MS = 7_200_000;
/** How many early pings are tolerated since the last response frame. */
const MAX_PING_STRIKES = 2;

/** Enforces a PingPolicy on one connection. */
export class PingGuard {
  readonly #minInterval: number;
  readonly #withoutStreams: boolean;
  #last = Number.NEGATIVE_INFINITY;
  #strikes = 0;
  #sent = 0;

  constructor(policy: PingPolicy) {
    this.#minInterval = policy.minInterval ?? 300_000;
    this.#withoutStreams = policy.withoutStreams === true;
  }

  /**
   * Records a received PING. Throws Http2Error with ENHANCE_YOUR_CALM if the client pings too
   * often.
   * @param now milliseconds
   * @param streams the number of open streams
   * @param sent response frames so far. A ping after new frames is always allowed, as clients use
   *   it to measure bandwidth
   */
  ping(now: number, streams: number, sent: number): void {
    const last = this.#last;
    this.#last = now;
    if (sent !== this.#sent) {
      this.#sent = sent;
      this.#strikes = 0;
      return;
    }
    const interval =
      streams === 0 && !this.#withoutStreams ? IDLE_MIN_INTERVAL_MS : this.#minInterval;
    if (now - last < interval && ++this.#strikes > MAX_PING_STRIKES) throw new TooManyPings();
  }
}

export class TooManyPings extends Http2Error {
  /** The GOAWAY debug data. Clients match this exact text, and then ping less often. */
  static readonly DEBUG = "too_many_pings";
  constructor() {
    super(ErrorCode.ENHANCE_YOUR_CALM, TooManyPings.DEBUG);
  }
}
