// The host side of port forwarding: listens on host ports, and relays connections into a rootless
// cluster. See port-protocol.ts.
import { once } from "node:events";
import { rmSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import type { Listener } from "../../dns/listener.ts";
import { readJson, writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { splice } from "../../platform/splice.ts";
import { relayDatagrams } from "./datagrams.ts";
import {
  type DnsRequest,
  dialerSocket,
  type Forward,
  type ForwardRequest,
  forwarderSocket,
  forwardsFile,
  jsonLine,
  type ListenErrors,
  type LoopbackRequest,
  nodeHostsFile,
  readJsonLine,
} from "./port-protocol.ts";
import { openRelayPort, type RelayPort } from "./relay-port.ts";

const LOOPBACK = "127.0.0.1";

const keyOf = ({ from, to }: Forward): string =>
  `${from.host} ${from.port} ${to.host} ${to.port} ${to.protocol}`;

interface OpenPort {
  forward: Forward;
  server: RelayPort;
}

export class Forwarder {
  readonly #runDir: string;
  /** The open listeners, by holder and then by `keyOf`. */
  readonly #open = new Map<string, Map<string, OpenPort>>();
  readonly #control = createServer(
    { allowHalfOpen: true },
    (socket) => void this.#handleRequest(socket),
  );
  #applyQueue: Promise<unknown> = Promise.resolve();
  /** The cluster's view of the machine's DNS servers. It starts with the first query. */
  #dns: Promise<Listener> | undefined;

  constructor(runDir: string) {
    this.#runDir = runDir;
  }

  /** Reopens the ports that the previous forwarder process had open, then listens for requests. */
  async start(): Promise<void> {
    for (const request of readJson<ForwardRequest[]>(forwardsFile(this.#runDir)) ?? [])
      await this.#apply(request);
    rmSync(forwarderSocket(this.#runDir), { force: true });
    await once(this.#control.listen(forwarderSocket(this.#runDir)), "listening");
  }

  async stop(): Promise<void> {
    this.#control.close();
    for (const open of this.#open.values()) for (const { server } of open.values()) server.close();
    await (await this.#dns)?.close();
  }

  async #handleRequest(socket: Socket): Promise<void> {
    try {
      const request = await readJsonLine<ForwardRequest | LoopbackRequest | DnsRequest>(socket);
      if ("dns" in request) return await this.#connectToDns(socket, request);
      if ("loopbackPort" in request) return await connectToLoopback(socket, request.loopbackPort);
      const applied = this.#applyQueue.then(() => this.#apply(request));
      this.#applyQueue = applied.catch(() => undefined);
      socket.resume().end(jsonLine(await applied));
    } catch {
      // Closing the connection without a response makes the client report an error.
      socket.destroy();
    }
  }

  async #apply({ holder, forwards }: ForwardRequest): Promise<ListenErrors> {
    const open = this.#open.getOrInsert(holder, new Map());
    const desired = new Map(forwards.map((forward) => [keyOf(forward), forward]));
    for (const [key, { server }] of open) {
      if (desired.has(key)) continue;
      server.close();
      open.delete(key);
    }
    const listenErrors: ListenErrors = {};
    for (const [key, forward] of desired) {
      try {
        if (!open.has(key)) open.set(key, await this.#listen(forward));
      } catch (error) {
        listenErrors[forward.from.port] = (error as NodeJS.ErrnoException).code ?? String(error);
      }
    }
    const state = [...this.#open].map(([name, ports]) => ({
      holder: name,
      forwards: [...ports.values()].map(({ forward }) => forward),
    }));
    writeAtomic(forwardsFile(this.#runDir), JSON.stringify(state), 0o600);
    return listenErrors;
  }

  async #listen(forward: Forward): Promise<OpenPort> {
    const from = { ...forward.from, port: forward.openPort ?? forward.from.port };
    const server = await openRelayPort(from, dialerSocket(this.#runDir), forward.to);
    return { forward: { ...forward, openPort: server.port }, server };
  }

  async #connectToDns(client: Socket, { dns: protocol }: DnsRequest): Promise<void> {
    this.#dns ??= import("../../dns/forwarding-server.ts").then(({ openForwardingServer }) =>
      openForwardingServer(
        LOOPBACK,
        "/etc/resolv.conf",
        logger("kubun"),
        nodeHostsFile(this.#runDir),
      ),
    );
    const server = { host: LOOPBACK, port: (await this.#dns).port };
    if (protocol === "UDP") relayDatagrams(client, server);
    else splice(client, connect({ ...server, allowHalfOpen: true }));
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
