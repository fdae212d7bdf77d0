// The host side of port forwarding: listens on host ports for a rootless cluster, and answers its
// DNS queries. See port-protocol.ts.
import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import type { Listener } from "../../../dns/listener.ts";
import { readJson, writeAtomic } from "../../../platform/files.ts";
import { logger } from "../../../platform/log.ts";
import { splice } from "../../../platform/splice.ts";
import { isReserved } from "../port-reservation.ts";
import { HandedPorts, ReceivedPorts } from "./handover.ts";
import {
  dialerSocket,
  type Forward,
  type ForwardRequest,
  forwarderSocket,
  forwardsFile,
  jsonLine,
  type ListenErrors,
  type LoopbackRequest,
  nodeHostsFile,
  type PrivateForward,
  type RelayRequest,
  type ResendRequest,
  type RouteRequest,
  readJsonLine,
} from "./port-protocol.ts";
import { openPrivatePort } from "./private-port.ts";

const LOOPBACK = "127.0.0.1";

type ControlRequest = ForwardRequest | RelayRequest | ResendRequest | RouteRequest;

function keyOf(forward: Forward | PrivateForward): string {
  if ("path" in forward) return JSON.stringify(forward);
  const { from, to } = forward;
  return `${from.host} ${from.port} ${to.host} ${to.port} ${to.protocol} ${to.remote?.host}`;
}

interface OpenForward {
  forward: Forward | PrivateForward;
  close(): void;
}

export class Forwarder {
  readonly #runDir: string;
  /** The open listeners, by holder and then by `keyOf`. */
  readonly #open = new Map<string, Map<string, OpenForward>>();
  readonly #control = createServer(
    { allowHalfOpen: true },
    (socket) => void this.#handleRequest(socket),
  );
  #applyQueue: Promise<unknown> = Promise.resolve();
  readonly #hostPorts: HandedPorts;
  readonly #dnsPorts: ReceivedPorts;
  /** The cluster's view of the machine's DNS servers. */
  #dns: Promise<Listener> | undefined;

  constructor(runDir: string) {
    this.#runDir = runDir;
    this.#hostPorts = new HandedPorts(dialerSocket(runDir));
    this.#dnsPorts = new ReceivedPorts(forwarderSocket(runDir), async () => ({
      host: LOOPBACK,
      port: (await this.#openDns()).port,
    }));
  }

  /** Reopens the ports that the previous forwarder process had open, then listens for requests. */
  async start(): Promise<void> {
    // The dialer may still have that process's sockets.
    await this.#hostPorts.sync();
    for (const request of readJson<ForwardRequest[]>(forwardsFile(this.#runDir)) ?? [])
      await this.#apply(request);
    rmSync(forwarderSocket(this.#runDir), { force: true });
    await once(this.#control.listen(forwarderSocket(this.#runDir)), "listening");
    await this.#hostPorts.sync();
    await this.#dnsPorts.askForPorts(dialerSocket(this.#runDir));
  }

  async stop(): Promise<void> {
    this.#control.close();
    for (const open of this.#open.values())
      for (const { forward, close } of open.values()) if ("path" in forward) close();
    await Promise.all([this.#hostPorts.stop(), this.#dnsPorts.stop()]);
    await (await this.#dns)?.close();
  }

  async #handleRequest(socket: Socket): Promise<void> {
    try {
      const request = await readJsonLine<ControlRequest | LoopbackRequest>(socket);
      if ("loopbackPort" in request) return await connectToLoopback(socket, request.loopbackPort);
      socket.resume().end(jsonLine((await this.#respond(request)) ?? {}));
    } catch {
      // Closing the connection without a response makes the client report an error.
      socket.destroy();
    }
  }

  #respond(request: ControlRequest): Promise<unknown> {
    if ("relay" in request) return this.#dnsPorts.handle(request);
    if ("resend" in request) return this.#hostPorts.sync();
    if ("routes" in request)
      return import("./machine-routes.ts").then((routes) => routes.syncMachineRoutes(request));
    const applied = this.#applyQueue.then(() => this.#apply(request));
    this.#applyQueue = applied.catch(() => undefined);
    return applied;
  }

  async #apply({ holder, forwards }: ForwardRequest): Promise<ListenErrors> {
    const open = this.#open.getOrInsert(holder, new Map());
    const desired = new Map(forwards.map((forward) => [keyOf(forward), forward]));
    for (const [key, { close }] of open) {
      if (desired.has(key)) continue;
      close();
      open.delete(key);
    }
    await this.#hostPorts.sync();
    const listenErrors: ListenErrors = {};
    for (const [key, forward] of desired) {
      try {
        if (!open.has(key)) open.set(key, await this.#listen(holder, forward));
      } catch (error) {
        listenErrors[forward.from.port] = (error as NodeJS.ErrnoException).code ?? String(error);
      }
    }
    await this.#hostPorts.sync();
    const state = [...this.#open].map(([name, ports]) => ({
      holder: name,
      forwards: [...ports.values()].map(({ forward }) => forward),
    }));
    writeAtomic(forwardsFile(this.#runDir), JSON.stringify(state), 0o600);
    return listenErrors;
  }

  async #listen(holder: string, forward: Forward | PrivateForward): Promise<OpenForward> {
    // Root's clusters reserve these ports before they listen on them.
    if (
      /^(ingress|registry)/.test(holder) &&
      !("openPort" in forward) &&
      isReserved(forward.from.port)
    )
      throw Object.assign(new Error("another cluster has reserved it"), { code: "EADDRINUSE" });
    if ("path" in forward) return { forward, close: await openPrivatePort(forward) };
    const from = { ...forward.from, port: forward.openPort ?? forward.from.port };
    const socket = this.#hostPorts.open(from, forward.to);
    return {
      forward: { ...forward, openPort: socket.port },
      close: () => this.#hostPorts.close(socket),
    };
  }

  #openDns(): Promise<Listener> {
    this.#dns ??= import("../../../dns/forwarding-server.ts").then(({ openForwardingServer }) =>
      openForwardingServer(
        LOOPBACK,
        "/etc/resolv.conf",
        logger("kubun"),
        nodeHostsFile(this.#runDir),
      ),
    );
    return this.#dns;
  }
}

async function connectToLoopback(client: Socket, port: number): Promise<void> {
  const dial = async (host: string): Promise<Socket> => {
    const socket = connect({ host, port, allowHalfOpen: true });
    await once(socket, "connect");
    return socket;
  };
  try {
    const server = await dial(LOOPBACK).catch(() => dial("::1"));
    client.write(jsonLine({}));
    splice(client, server);
  } catch (error) {
    client.resume().end(jsonLine({ error: (error as Error).message }));
  }
}
