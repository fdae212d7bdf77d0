// A userspace proxy for TCP NodePorts on the loopback addresses from which the kernel cannot
// forward: on ::1, and on 127.0.0.1 without route_localnet (upstream's
// pkg/proxy/localnodeportproxy).
import { connect, createServer, type Server, type Socket } from "node:net";
import type { Family } from "../api/rules/ip.ts";
import type { Logger } from "../platform/log.ts";
import { splice } from "../platform/splice.ts";
import type { Clock } from "../platform/time/clock.ts";
import type { Metrics } from "./metrics.ts";
import { localhost } from "./node-port-addresses.ts";
import type { Endpoint, ServicePort } from "./service-ports.ts";

/** The timeout for connecting to an endpoint, in milliseconds. */
const CONNECT_TIMEOUT = 5000;

export interface ListenerOptions {
  clock: Clock;
  log: Logger;
  metrics: Pick<Metrics, "setListenerCount" | "listenFailed">;
}

interface Listener {
  readonly server: Server;
  readonly sockets: Set<Socket>;
  port: ServicePort;
  /**
   * The endpoint of the last connection. All clients have the same address, so they share one
   * session affinity.
   */
  last?: { endpoint: Endpoint; at: number };
}

const endpointsOf = (port: ServicePort): Endpoint[] =>
  port.externalPolicyLocal ? port.local : port.cluster;

export class LocalhostListeners {
  readonly #family: Family;
  readonly #options: ListenerOptions;
  /** By node port. */
  readonly #listeners = new Map<number, Listener>();

  constructor(family: Family, options: ListenerOptions) {
    this.#family = family;
    this.#options = options;
  }

  /**
   * Listens on exactly those node ports that have endpoints. A port that is in use is retried in
   * the next call.
   */
  async sync(ports: readonly ServicePort[]): Promise<void> {
    const desired = new Map(
      ports
        .filter((p) => p.nodePort && p.protocol === "tcp" && endpointsOf(p).length > 0)
        .map((p) => [p.nodePort, p]),
    );
    for (const [nodePort, { server, sockets }] of this.#listeners) {
      if (desired.has(nodePort)) continue;
      this.#listeners.delete(nodePort);
      server.close();
      for (const socket of sockets) socket.destroy();
    }
    const opening: Promise<void>[] = [];
    for (const [nodePort, port] of desired) {
      const existing = this.#listeners.get(nodePort);
      if (existing) existing.port = port;
      else opening.push(this.#listen(port));
    }
    await Promise.all(opening);
    this.#options.metrics.setListenerCount(this.#family, this.#listeners.size);
  }

  #listen(port: ServicePort): Promise<void> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) =>
      this.#forward(listener, client),
    );
    const listener: Listener = { server, sockets: new Set(), port };
    const { nodePort } = port;
    this.#listeners.set(nodePort, listener);
    return new Promise((resolve) => {
      server.on("error", (error) => {
        this.#options.log.error("Failed to serve a NodePort on localhost", error, {
          service: `${port.namespace}/${port.service}`,
          nodePort,
        });
        if (server.listening) return;
        if (this.#listeners.get(nodePort) === listener) this.#listeners.delete(nodePort);
        this.#options.metrics.listenFailed(this.#family);
        resolve();
      });
      server.once("close", resolve);
      server.listen(nodePort, localhost[this.#family], resolve);
    });
  }

  #pick(listener: Listener): Endpoint {
    const { port, last } = listener;
    const [endpoints, at] = [endpointsOf(port), this.#options.clock.elapsed()];
    const isPinned = last && port.affinity !== undefined && at - last.at <= port.affinity * 1000;
    const pinned = isPinned
      ? endpoints.find((e) => e.ip === last.endpoint.ip && e.port === last.endpoint.port)
      : undefined;
    listener.last = {
      endpoint: pinned ?? endpoints[Math.floor(Math.random() * endpoints.length)]!,
      at,
    };
    return listener.last.endpoint;
  }

  #forward(listener: Listener, client: Socket): void {
    const { ip, port } = this.#pick(listener);
    const backend = connect({ host: ip, port, allowHalfOpen: true, noDelay: true });
    const timer = this.#options.clock.after(CONNECT_TIMEOUT, () =>
      backend.destroy(new Error("timed out")),
    );
    for (const event of ["connect", "close"]) backend.once(event, () => timer.cancel());
    for (const socket of [client, backend]) {
      listener.sockets.add(socket);
      socket.once("close", () => listener.sockets.delete(socket));
    }
    splice(client, backend);
  }
}
