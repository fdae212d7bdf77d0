// Lets a node pull from a registry that is called localhost:PORT but listens elsewhere: on the
// machine whose network namespace the node does not share, or on the cluster's first machine. A TCP
// proxy listens on the node's localhost:PORT only during a pull, which works with any container
// runtime.
import { once } from "node:events";
import net from "node:net";
import { nodes, resource } from "../../client/resources.ts";
import { streamOf } from "../../platform/ffi.ts";
import { connectLoopback } from "../../platform/linux/netns.ts";
import { logger } from "../../platform/log.ts";
import { isClientOneOf } from "../../platform/socket-owner.ts";
import { connectVerified } from "../../platform/tls/connect.ts";
import { rawErrorResponse } from "../../registry/raw-error.ts";
import { publishedRegistryPort } from "../addons/registry-hosting.ts";
import {
  jsonLine,
  type LoopbackRequest,
  readJsonLine,
} from "../machine/namespaces/port-protocol.ts";
import type { NodeCredentials } from "./credentials.ts";

type Dial = () => Promise<net.Socket>;

/**
 * Connects to the registry behind a localhost port. Undefined if the port belongs to the node
 * itself.
 */
export type RegistryRoute = (port: number) => Promise<Dial | undefined>;

const log = logger("kubelet");

/** @param netns a file of the machine's network namespace */
export const routeToMachine =
  (netns: string): RegistryRoute =>
  async (port) =>
  async () => {
    const fd = await connectLoopback(netns, 4, port).catch(() => connectLoopback(netns, 6, port));
    return streamOf(fd, { allowHalfOpen: true });
  };

/** @param path the socket of the cluster's port forwarder, which runs on the machine */
export const routeThroughForwarder =
  (path: string): RegistryRoute =>
  async (loopbackPort) =>
  async () => {
    const socket = net.connect({ path, allowHalfOpen: true });
    socket.write(jsonLine({ loopbackPort } satisfies LoopbackRequest));
    const { error } = await readJsonLine<{ error?: string }>(socket);
    if (error === undefined) return socket;
    socket.destroy();
    throw new Error(error);
  };

/** Connects to the registry of `up --registry`, with this node's credentials. */
export const routeToClusterRegistry =
  ({ agent, agentCertificate, ca }: NodeCredentials, firstNode: string): RegistryRoute =>
  async (port) => {
    if ((await publishedRegistryPort(agent)) !== port) return undefined;
    const { status } = await resource(agent, nodes).get(firstNode);
    const host = status?.addresses?.find(({ type }) => type === "InternalIP")?.address;
    if (host === undefined)
      throw new Error(`node ${firstNode}, on which the registry runs, has no InternalIP`);
    return () =>
      connectVerified({ host, port }, { ca, ...agentCertificate.current, protocols: ["http/1.1"] });
  };

async function splice(client: net.Socket, port: number, dial: Dial): Promise<void> {
  client.on("error", () => client.destroy());
  // The registry takes this proxy for the node, so it must not lend that to the node's other users.
  if (!isClientOneOf(client, [process.getuid!()])) {
    client.resume().end(rawErrorResponse(403, "DENIED", "this port serves only the node's pulls"));
    return;
  }
  try {
    const server = await dial();
    server.on("error", () => client.destroy());
    if (client.destroyed) server.destroy();
    client.once("close", () => server.destroy());
    client.pipe(server).pipe(client);
  } catch (error) {
    const message = `no registry answers for localhost:${port}: ${(error as Error).message}`;
    log.warn("Failed to connect to a local registry", { port, err: error });
    client.resume().end(rawErrorResponse(421, "UNAVAILABLE", message));
  }
}

/** Resolves with a function that closes the listener. */
async function forward(port: number, route: RegistryRoute): Promise<() => void> {
  const dial = await route(port);
  if (dial === undefined) return () => {};
  const clients = new Set<net.Socket>();
  const server = net.createServer({ allowHalfOpen: true }, (client) => {
    clients.add(client.once("close", () => clients.delete(client)));
    void splice(client, port, dial);
  });
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    log.info("Pulling from the registry that listens on the node itself", { port }, 2);
  }
  return () => {
    if (server.listening) server.close();
    for (const client of clients) client.destroy();
  };
}

export class LocalhostRegistries {
  readonly #route: RegistryRoute;
  readonly #open = new Map<number, { pulls: number; close: Promise<() => void> }>();

  constructor(route: RegistryRoute) {
    this.#route = route;
  }

  /** Forwards localhost:port to the registry for the duration of the pull. */
  async withForwardedPort<T>(port: number, pull: () => Promise<T>): Promise<T> {
    const entry = this.#open.getOrInsertComputed(port, () => ({
      pulls: 0,
      close: forward(port, this.#route),
    }));
    entry.pulls++;
    let close: (() => void) | undefined;
    try {
      close = await entry.close;
      return await pull();
    } finally {
      if (--entry.pulls === 0) {
        this.#open.delete(port);
        close?.();
      }
    }
  }
}
