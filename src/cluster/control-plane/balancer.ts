// A TCP load balancer that forwards connections to the ready API servers. It does not terminate
// TLS.
import { connect, createServer, type Server, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { lookup } from "../../platform/runtime/lookup.ts";

const log = logger("balancer");
/** The interval and timeout of readiness probes, in milliseconds. */
const PROBE_INTERVAL = 500;
const PROBE_TIMEOUT = 1000;
/**
 * A probe that overran its timeout by this factor was delayed by local load, and does not count as
 * a failure.
 */
const OVERRUN_FACTOR = 1.5;
/**
 * Milliseconds between probes before a server's first success, and after an unconfirmed failure.
 */
const FAST_PROBE_INTERVAL = 100;
const MAX_FAST_PROBES = 100;
/**
 * Failed probes after which a server's connections are closed. New connections avoid it after the
 * first failure. A refused connection reaches the threshold at once.
 */
const FAILURE_THRESHOLD = 2;
/**
 * Weight of a probe timeout while the server still answers clients. It is low because disconnected
 * clients cannot know whether their pending writes were applied.
 */
const BUSY_WEIGHT = 0.25;
/**
 * Weight of a failed probe while the server waits for CPU or disk, so its connections are closed
 * only after about 30 s.
 */
const STARVED_WEIGHT = 1 / 16;
/** The timeout for connecting to a backend, in milliseconds. */
const CONNECT_TIMEOUT = 2000;

export interface Backend {
  name: string;
  host: string;
  port: number;
}

export interface BalancerOptions {
  listen: { host: string; port: number };
  /** More addresses to listen on, with the same port. */
  otherHosts?: readonly string[] | undefined;
  backends: readonly Backend[];
  /**
   * The readiness probe. Rejects if the server is not ready, with the code ECONNREFUSED if it is
   * not listening.
   */
  probe(backend: Backend, signal: AbortSignal): Promise<void>;
  /**
   * Whether a server's process is running or waiting for CPU or disk. This distinguishes overload
   * from a freeze or a partition.
   */
  isBusy?(backend: Backend): boolean;
  /** The probe timeout in milliseconds. Default 1000. */
  probeTimeout?: number;
}

interface BackendState extends Backend {
  /** Whether the last probe succeeded. */
  ready: boolean;
  /** Consecutive failed probes, weighted. */
  failures: number;
  /** Whether the backend has sent data to a client since the last probe began. */
  hasSentData: boolean;
  /** The close function of each open connection. */
  connections: Set<() => void>;
}

export class Balancer implements Component {
  readonly name = "balancer";
  readonly #options: BalancerOptions;
  readonly #backends: BackendState[];
  readonly #stop = new AbortController();
  readonly #servers: Server[] = [];
  #port = 0;
  #next = 0;

  constructor(options: BalancerOptions) {
    this.#options = options;
    this.#backends = options.backends.map((b) => ({
      ...b,
      ready: false,
      failures: 0,
      hasSentData: false,
      connections: new Set(),
    }));
  }

  get port(): number {
    return this.#port;
  }

  get address(): string {
    return `https://127.0.0.1:${this.#port}`;
  }

  /** Listens and starts probing. Rejects if the port is in use. */
  async start(): Promise<void> {
    const { listen, otherHosts = [] } = this.#options;
    for (const host of [listen.host, ...otherHosts]) {
      const server = createServer((socket) => this.#accept(socket));
      await new Promise<void>((done, failed) => {
        server.once("error", failed);
        server.listen(this.#port || listen.port, host, done);
      });
      this.#servers.push(server);
      this.#port = (server.address() as { port: number }).port;
    }
    for (const backend of this.#backends) void this.#probeLoop(backend);
  }

  notReady(): string | undefined {
    if (this.#servers.length === 0) return "not started";
    return this.#backends.some((b) => b.ready) ? undefined : "no apiserver is ready";
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    const closed = Promise.all(
      this.#servers.map((server) => new Promise((done) => server.close(done))),
    );
    for (const b of this.#backends) this.#closeConnections(b);
    await closed;
  }

  /**
   * Returns the ready backends in round-robin order, followed by the unready backends, which may
   * have started since their last probe.
   */
  #order(): BackendState[] {
    const at = this.#next++ % this.#backends.length;
    const rotated = [...this.#backends.slice(at), ...this.#backends.slice(0, at)];
    return [...rotated.filter((b) => b.ready), ...rotated.filter((b) => !b.ready)];
  }

  #accept(client: Socket): void {
    client.on("error", () => client.destroy());
    client.setNoDelay(true);
    client.pause();
    this.#forward(client, this.#order());
  }

  #forward(client: Socket, [backend, ...others]: BackendState[]): void {
    if (!backend || client.destroyed) return void client.destroy();
    const { host, port } = backend;
    const upstream = connect({ host, port, lookup });
    let isConnected = false;
    let hasEnded = false;
    const end = () => {
      if (hasEnded) return;
      hasEnded = true;
      clearTimeout(connectTimer);
      backend.connections.delete(end);
      upstream.destroy();
      if (isConnected) client.destroy();
      else this.#forward(client, others);
    };
    const connectTimer = setTimeout(end, CONNECT_TIMEOUT);
    backend.connections.add(end);
    upstream.on("error", end).on("close", end);
    upstream.once("connect", () => {
      clearTimeout(connectTimer);
      isConnected = true;
      upstream.setNoDelay(true);
      client.once("close", end);
      if (client.destroyed) return end();
      client.pipe(upstream).pipe(client);
      upstream.on("data", () => {
        backend.hasSentData = true;
      });
    });
  }

  #closeConnections(backend: BackendState): void {
    for (const close of [...backend.connections]) close();
  }

  async #probeLoop(backend: BackendState): Promise<void> {
    const { signal } = this.#stop;
    const { probeTimeout = PROBE_TIMEOUT } = this.#options;
    for (let wasEverReady = false; !signal.aborted;) {
      const began = performance.now();
      backend.hasSentData = false;
      try {
        await this.#options.probe(
          backend,
          AbortSignal.any([signal, AbortSignal.timeout(probeTimeout)]),
        );
        if (!backend.ready) log.info("An API server is ready", { name: backend.name });
        backend.ready = true;
        backend.failures = 0;
        wasEverReady = true;
      } catch (error) {
        if (signal.aborted) return;
        this.#onProbeFailure(
          backend,
          error as NodeJS.ErrnoException,
          performance.now() - began > probeTimeout * OVERRUN_FACTOR,
        );
      }
      const probeSoon = wasEverReady
        ? backend.failures > 0 && backend.failures < FAILURE_THRESHOLD
        : backend.failures <= MAX_FAST_PROBES;
      await delay(probeSoon ? FAST_PROBE_INTERVAL : PROBE_INTERVAL);
    }
  }

  #failureWeight(backend: BackendState, error: Error): number {
    if (this.#options.isBusy?.(backend)) return STARVED_WEIGHT;
    return backend.hasSentData && error.name === "TimeoutError" ? BUSY_WEIGHT : 1;
  }

  #onProbeFailure(
    backend: BackendState,
    error: NodeJS.ErrnoException,
    overranTimeout: boolean,
  ): void {
    const refused = error.code === "ECONNREFUSED";
    if (refused) backend.failures += FAILURE_THRESHOLD;
    else if (!overranTimeout) backend.failures += this.#failureWeight(backend, error);
    if (backend.ready)
      log.warn("An API server is not ready; sending new connections to the others", {
        name: backend.name,
        err: error.message,
      });
    backend.ready = false;
    // During a partition, the backend's clients would hang forever. Disconnecting them helps only
    // if another server is ready.
    const hasReadyBackend = this.#backends.some((b) => b.ready);
    // If all backends are failing, the cause is shared. Reset the failure count. Otherwise, as soon
    // as one backend recovered, the connections to all other backends would be closed.
    if (!hasReadyBackend && !refused && backend.connections.size > 0) backend.failures = 0;
    if (backend.failures < FAILURE_THRESHOLD || backend.connections.size === 0 || !hasReadyBackend)
      return;
    log.warn("Closing the connections to an unresponsive API server", {
      name: backend.name,
      connections: backend.connections.size,
    });
    this.#closeConnections(backend);
  }
}
