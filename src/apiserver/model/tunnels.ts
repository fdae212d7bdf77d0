// Manages the reverse tunnels that nodes keep open to this server (rpc/tunnel.ts). Each tunneled
// address is exposed on a local loopback port, because `fetch` cannot be given an existing socket.
// TLS stays end to end.
import type { AddressInfo, Server, Socket } from "node:net";
import type { Node } from "../../api/gen/core/v1.ts";
import { isSimulatedTarget, SKIP_WEBHOOKS_ANNOTATION } from "../../api/rules/simulated.ts";
import { serviceUnavailable } from "../../api/status.ts";
import { logger } from "../../platform/log.ts";
import { createTcpServer } from "../../platform/node-streams.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { ByteChannel } from "../../rpc/model/bytes.ts";
import { NodeChannel } from "../../rpc/remotecommand/node.ts";
import { CONNECTED, TunnelEnd } from "../../rpc/tunnel.ts";

const log = logger("kube-apiserver");

/** The maximum number of idle connections per node. */
const MAX_IDLE = 16;
/** How long to wait for a node to connect to the target, in milliseconds. */
const CONNECT_TIMEOUT = 5000;
/**
 * How long to wait for a node to open a new tunnel connection when none is idle, in milliseconds.
 */
const REFILL_TIMEOUT = 10_000;
/** Milliseconds after which an unused port on loopback is closed. */
const FORWARDER_LIFETIME = 600_000;

class NodePool {
  readonly #idle: TunnelEnd[] = [];
  readonly #waiting: ((end: TunnelEnd | undefined) => void)[] = [];
  #lastResponseAt = Number.NEGATIVE_INFINITY;

  /**
   * Whether the node has a tunnel. Stays true briefly after a burst has used all idle connections,
   * while the node opens new ones.
   */
  get isOpen(): boolean {
    return this.#idle.length > 0 || performance.now() - this.#lastResponseAt < REFILL_TIMEOUT;
  }

  add(channel: ByteChannel): void {
    const drop = (): void => {
      if (this.#idle.includes(end)) this.#idle.splice(this.#idle.indexOf(end), 1);
    };
    const end: TunnelEnd = new TunnelEnd(channel, { line: () => end.close(), closed: drop });
    const waiter = this.#waiting.shift();
    if (waiter) waiter(end);
    else if (this.#idle.push(end) > MAX_IDLE) this.#idle.shift()!.close();
    end.start();
  }

  /**
   * Splices the client to the target, which is "HOST PORT". Resolves with an error message if that
   * fails.
   */
  async connect(client: Socket, target: string): Promise<string | undefined> {
    for (let end = await this.#acquire(); end && !client.destroyed; end = await this.#acquire()) {
      const answer = await this.#request(end, client, target);
      if (answer !== undefined) this.#lastResponseAt = performance.now();
      if (answer === CONNECTED) return undefined;
      end.close();
      // An error from the node is final. No response means that this idle connection was dead, so
      // try the next one.
      if (answer !== undefined) return answer;
    }
    return "the node has no connection to this API server";
  }

  close(): void {
    for (const end of this.#idle.splice(0)) end.close();
    for (const waiter of this.#waiting.splice(0)) waiter(undefined);
  }

  /** Takes the newest connection, which is the most likely to be alive. */
  #acquire(): Promise<TunnelEnd | undefined> | TunnelEnd {
    const idle = this.#idle.pop();
    if (idle) return idle;
    const { promise, resolve } = Promise.withResolvers<TunnelEnd | undefined>();
    this.#waiting.push(resolve);
    const timer = setTimeout(() => {
      if (this.#waiting.includes(resolve)) this.#waiting.splice(this.#waiting.indexOf(resolve), 1);
      resolve(undefined);
    }, REFILL_TIMEOUT);
    return promise.finally(() => clearTimeout(timer));
  }

  #request(end: TunnelEnd, client: Socket, target: string): Promise<string | undefined> {
    const { promise, resolve } = Promise.withResolvers<string | undefined>();
    const timer = setTimeout(resolve, CONNECT_TIMEOUT);
    end.events = {
      line(answer) {
        if (answer === CONNECTED) end.splice(new NodeChannel(client));
        resolve(answer);
      },
      closed: () => resolve(undefined),
    };
    end.stopHeartbeats();
    end.send(target);
    return promise.finally(() => clearTimeout(timer));
  }
}

interface Forwarder {
  server: Server;
  port: Promise<number>;
  expiry: ReturnType<typeof setTimeout>;
}

export class NodeTunnels {
  readonly #pools = new Map<string, NodePool>();
  readonly #forwarders = new Map<string, Forwarder>();
  readonly #findNode: (name: string) => Node | undefined;

  constructor(findNode: (name: string) => Node | undefined = () => undefined) {
    this.#findNode = findNode;
  }

  /** Adds an upgraded connection from an authenticated node to that node's pool. */
  accept(node: string, channel: ByteChannel): void {
    this.#pools.getOrInsertComputed(node, () => new NodePool()).add(channel);
  }

  /**
   * Returns the origin to dial in order to reach `origin`: a loopback forwarder if the node has a
   * tunnel, otherwise `origin` itself.
   * @throws StatusError for a simulated address, whose packets would follow the default route
   */
  async route(node: string | undefined, origin: string): Promise<string> {
    if (node === undefined) return origin;
    const { protocol, hostname } = new URL(origin);
    if (isSimulatedTarget(this.#findNode(node), hostname))
      throw serviceUnavailable(
        `dial tcp ${hostname}:${urlPort(origin)}: node ${node} is simulated, and runs no containers (to skip admission webhooks there, run 'kubectl annotate node ${node} ${SKIP_WEBHOOKS_ANNOTATION}=true')`,
      );
    const pool = this.#pools.get(node);
    if (!pool?.isOpen) return origin;
    const target = `${hostname.replace(/^\[|\]$/g, "")} ${urlPort(origin)}`;
    const key = `${node} ${target}`;
    const forwarder = this.#forwarders.get(key) ?? this.#forward(key, pool, target);
    forwarder.expiry.refresh();
    return `${protocol}//127.0.0.1:${await forwarder.port}`;
  }

  close(): void {
    for (const pool of this.#pools.values()) pool.close();
    for (const key of this.#forwarders.keys()) this.#closeForwarder(key);
  }

  #forward(key: string, pool: NodePool, target: string): Forwarder {
    const server = createTcpServer({ pauseOnConnect: true, noDelay: true }, async (client) => {
      client.on("error", () => client.destroy());
      const failure = await pool.connect(client, target);
      if (failure === undefined) return;
      log.info("Failed to connect through a node's tunnel", { target: key, err: failure }, 1);
      client.destroy();
    });
    const port = new Promise<number>((resolve, reject) => {
      server
        .on("error", reject)
        .listen(0, "127.0.0.1", () => resolve((server.address() as AddressInfo).port));
    });
    port.catch(() => this.#closeForwarder(key));
    const forwarder = {
      server,
      port,
      expiry: setTimeout(() => this.#closeForwarder(key), FORWARDER_LIFETIME).unref?.(),
    };
    this.#forwarders.set(key, forwarder);
    return forwarder;
  }

  /** Closes the forwarder's port. Its open connections continue. */
  #closeForwarder(key: string): void {
    const forwarder = this.#forwarders.get(key);
    this.#forwarders.delete(key);
    clearTimeout(forwarder?.expiry);
    forwarder?.server.close();
  }
}
