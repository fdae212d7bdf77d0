// Polls the API server from a worker node to detect outages and recovery. A connection that carries
// only watches sends nothing, so a server that lost power would otherwise go unnoticed for minutes,
// and informers would reconnect only after their backoff expired.

import { lookup } from "node:dns/promises";
import { StatusError } from "../../api/status.ts";
import type { ServerPool } from "../../client/failover.ts";
import { retryNow } from "../../client/retry-now.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { closeConnectionsTo } from "../../platform/linux/lost-connections.ts";
import { logger } from "../../platform/log.ts";
import { canConnect } from "../../platform/runtime/can-connect.ts";
import { pollUntil, waitAtMost } from "../../platform/time/wait.ts";
import { urlPort } from "../../platform/url-port.ts";
import { hostOf } from "../machine/uplink.ts";

const log = logger("kubun");

/** Milliseconds between checks. */
const intervals = { up: 5000, down: 1000 } as const;
/**
 * The timeout in milliseconds for the /version request, and for the TCP connection test that
 * follows if the request times out.
 */
const TIMEOUT = 4000;
/**
 * Extra milliseconds for a server that accepts a new connection. It may be slow, or the old
 * connection may be stuck, as after an MTU change.
 */
const STALL_TIMEOUT = 15_000;
/**
 * After an outage, this many successful checks each trigger all pending retries. A watch may fail
 * once more before it relists.
 */
const RECOVERY_CHECKS = 3;

export class ApiMonitor {
  readonly #apis: readonly Pick<ApiTransport, "raw">[];
  readonly #pool: Pick<ServerPool, "current">;
  readonly #down = Promise.withResolvers<undefined>();
  /** Resolves at the first outage. */
  readonly firstOutage: Promise<undefined> = this.#down.promise;
  #successes = Number.POSITIVE_INFINITY;

  /** Runs until the signal aborts. Each of `apis` has a connection of its own. */
  constructor(
    apis: readonly Pick<ApiTransport, "raw">[],
    pool: Pick<ServerPool, "current">,
    signal: AbortSignal,
  ) {
    this.#apis = apis;
    this.#pool = pool;
    void pollUntil(() => this.#check(signal), {
      interval: () => (this.#successes < RECOVERY_CHECKS ? intervals.down : intervals.up),
      signal,
    });
  }

  get isDown(): boolean {
    return this.#successes === 0;
  }

  async #check(signal: AbortSignal): Promise<undefined> {
    const request = Promise.all(this.#apis.map((api) => api.raw("/version"))).then(
      Boolean,
      (error: unknown) => error instanceof StatusError,
    );
    const hasAnswered = await waitAtMost(request, TIMEOUT);
    const server = this.#pool.current;
    const [host, port] = [hostOf(server), urlPort(server)];
    if (
      hasAnswered ??
      ((await canConnect({ host, port }, TIMEOUT)) && (await waitAtMost(request, STALL_TIMEOUT)))
    ) {
      if (this.isDown) log.info("The API server is reachable again", { server });
      if (this.#successes++ < RECOVERY_CHECKS) retryNow();
    } else if (!signal.aborted && server === this.#pool.current) {
      if (!this.isDown)
        log.warn("The API server is unreachable; keeping the last known network state", { server });
      const ips = (await lookup(host, { all: true }).catch(() => [])).map(({ address }) => address);
      closeConnectionsTo(ips, port);
      this.#successes = 0;
      this.#down.resolve(undefined);
    }
  }
}
