// Client-side failover between the API servers of one cluster, in place of a load balancer.

import { clusterGenerationOf } from "../api/rules/generation.ts";
import type { FetchOptions } from "../platform/http/request.ts";
import { logger } from "../platform/log.ts";
import { type Clock, realClock, type Timer } from "../platform/time/clock.ts";
import type { Fetch, Interceptor } from "./dial-options.ts";

const log = logger("failover");

/** Milliseconds between health checks of the server in use. */
const CHECK_INTERVAL = 2000;
/**
 * The health check timeout in milliseconds. An API server whose etcd has lost quorum takes 2 s to
 * fail `/readyz`.
 */
const CHECK_TIMEOUT = 3000;
/**
 * How long, in milliseconds, pending writes may continue on the previous server after a failover.
 * That server may only be slow.
 */
const WRITE_GRACE = 10_000;

export interface ServerPoolOptions {
  /** URLs without a path, such as "https://10.0.0.1:6443". The first is used until it fails. */
  servers: readonly string[];
  /**
   * Whether the pool may use a server that reports this cluster generation, which changes when the
   * cluster is restored or recovered. Called for every response, including health checks. By
   * default, every generation is accepted.
   */
  acceptsGeneration?: (generation: number, server: string) => boolean;
  clock?: Clock;
}

/**
 * The state of the server in use. A failover replaces the session and aborts its pending requests.
 */
interface Session {
  readonly server: string;
  readonly reads: AbortController;
  readonly writes: AbortController;
  /**
   * Set while `acceptsGeneration` rejects the server's cluster generation. Only health checks are
   * then sent to the server.
   */
  isGenerationRejected?: boolean;
}

const newSession = (server: string): Session => ({
  server,
  reads: new AbortController(),
  writes: new AbortController(),
});

/**
 * Sends requests to one API server, and fails over when that server fails `/readyz` and another
 * server is ready.
 *
 * Pending reads are then sent again, and watches fail so that their informers resume them.
 * A write is never sent twice: its caller gets the error, as it may have been applied.
 * All transports of a process can share one pool:
 * `new HttpTransport(config, { fetch: pool.fetch })`.
 */
export class ServerPool implements Disposable {
  readonly #clock: Clock;
  readonly #acceptsGeneration: NonNullable<ServerPoolOptions["acceptsGeneration"]>;
  readonly #listeners = new Set<() => void>();
  #servers: readonly string[];
  #session: Session;
  /** Health checks use the credentials and the connection of the latest request. */
  #latestRequest: { init: FetchOptions; send: Fetch } | undefined;
  #checking: Promise<void> | undefined;
  #timer: Timer | undefined;
  #closed = false;

  constructor({ servers, acceptsGeneration = () => true, clock = realClock }: ServerPoolOptions) {
    if (servers[0] === undefined) throw new RangeError("a pool needs at least one server");
    this.#clock = clock;
    this.#acceptsGeneration = acceptsGeneration;
    this.#servers = [...new Set(servers)];
    this.#session = newSession(servers[0]);
  }

  get servers(): readonly string[] {
    return this.#servers;
  }

  /** The server that requests go to. */
  get current(): string {
    return this.#session.server;
  }

  /**
   * Replaces the servers. If the current one is no longer listed, the pool switches as soon as
   * another is ready.
   */
  setServers(servers: readonly string[]): void {
    const next = [...new Set(servers)];
    if (next.length === 0 || next.join() === this.#servers.join()) return;
    this.#servers = next;
    for (const listener of this.#listeners) listener();
    this.#schedule();
  }

  /** Calls `listener` whenever `servers` changes. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Sends a request to the server in use, whichever server `url` names. */
  readonly fetch: Interceptor = async (url, init, send) => {
    const path = url.slice(url.indexOf("/", "https://".length));
    const isRead = init.method === "GET";
    this.#latestRequest = { init, send };
    this.#schedule();
    for (let attempt = 1; ; attempt++) {
      const session = this.#session;
      const failoverSignal = (isRead ? session.reads : session.writes).signal;
      try {
        if (session.isGenerationRejected) await this.#probe(session.server);
        return await this.#send(send, session.server, path, {
          ...init,
          signal: init.signal ? AbortSignal.any([init.signal, failoverSignal]) : failoverSignal,
        });
      } catch (error) {
        if (init.signal?.aborted) throw error;
        if (session === this.#session) await this.#check();
        if (!isRead || session === this.#session || attempt > this.#servers.length) throw error;
      }
    }
  };

  /** Stops the health checks. */
  [Symbol.dispose](): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  async #send(send: Fetch, server: string, path: string, init: FetchOptions): Promise<Response> {
    const response = await send(server + path, init);
    const isAccepted = this.#acceptsGeneration(clusterGenerationOf(response), server);
    if (server === this.current) this.#session.isGenerationRejected = !isAccepted;
    if (isAccepted) return response;
    await response.body?.cancel();
    throw new Error(
      `${server} serves another generation of the cluster, which has been restored or recovered`,
    );
  }

  get #others(): string[] {
    return this.#servers.filter((server) => server !== this.current);
  }

  /** Schedules the next health check, unless the pool has only one server. */
  #schedule(): void {
    if (this.#timer || this.#closed || !this.#latestRequest || this.#others.length === 0) return;
    this.#timer = this.#clock.after(CHECK_INTERVAL, async () => {
      await this.#check();
      this.#timer = undefined;
      this.#schedule();
    });
  }

  #check(): Promise<void> {
    this.#checking ??= this.#failOverIfNeeded().finally(() => {
      this.#checking = undefined;
    });
    return this.#checking;
  }

  async #failOverIfNeeded(): Promise<void> {
    if (this.#others.length === 0) return;
    const reason = this.#servers.includes(this.current)
      ? await this.#probe(this.current).then(
          () => undefined,
          (error: Error) => error.message,
        )
      : "it is no longer a member of the cluster";
    if (reason === undefined) return;
    // If no server is ready, the fault may be local, so keep the current one.
    const next = await Promise.any(this.#others.map((server) => this.#probe(server))).catch(
      () => undefined,
    );
    if (next === undefined || this.#closed) return;
    const old = this.#session;
    this.#session = newSession(next);
    log.warn("Switched to another API server", { from: old.server, to: next, reason });
    const error = new Error(`switched from the API server ${old.server} to ${next}: ${reason}`);
    old.reads.abort(error);
    this.#clock.after(WRITE_GRACE, () => old.writes.abort(error));
  }

  /** Resolves to the server if it is ready. */
  async #probe(server: string): Promise<string> {
    const timeout = new AbortController();
    const timer = this.#clock.after(CHECK_TIMEOUT, () =>
      timeout.abort(new Error(`no response within ${CHECK_TIMEOUT / 1000} s`)),
    );
    try {
      const { init, send } = this.#latestRequest!;
      const response = await this.#send(send, server, "/readyz", {
        ...init,
        method: "GET",
        body: undefined,
        duration: "short",
        signal: timeout.signal,
      });
      await response.arrayBuffer();
      // Only a 5xx counts as unhealthy. A 401 or 403 is a credentials problem, which a failover
      // would not fix.
      if (response.status >= 500) throw new Error(`/readyz returned ${response.status}`);
      return server;
    } finally {
      timer.cancel();
    }
  }
}
