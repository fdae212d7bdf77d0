// Hands listening sockets to the process on the other side, which relays their clients to targets
// in its own network namespace. See port-protocol.ts.
import { randomUUID } from "node:crypto";
import { connect } from "node:net";
import type { Frontend } from "../../../network/relay/model.ts";
import { Relay } from "../../../network/relay/relay.ts";
import { listen, portOf } from "../../../network/relay/sockets.ts";
import { defaultLimits } from "../../../network/relay/thread.ts";
import { closeDescriptor } from "../../../platform/ffi.ts";
import { InputSignal } from "../../../platform/linux/input-signal.ts";
import {
  DescriptorInbox,
  MAX_PASSED,
  sendDescriptors,
} from "../../../platform/linux/socket-passing.ts";
import { logger } from "../../../platform/log.ts";
import { retry } from "../../../platform/time/wait.ts";
import {
  type Address,
  inboxOf,
  jsonLine,
  type MissingSockets,
  type RelayRequest,
  type ResendRequest,
  readJsonLine,
} from "./port-protocol.ts";
import { RemoteClients } from "./remote-clients.ts";

const log = logger("kubun");

/** How long a request is repeated if it fails although the other side runs, in milliseconds. */
const retries = { interval: 20, timeout: 5000 };

const loopbackCidrs = ["127.0.0.0/8", "::1/128"];

const protocolOf = ({ protocol }: Address): Frontend["protocol"] => (protocol ? "udp" : "tcp");

/** Resolves with undefined if the other side is not running. It sends a request when it starts. */
function ask<T>(path: string, request: RelayRequest | ResendRequest): Promise<T | undefined> {
  return retry(async () => {
    const socket = connect(path);
    socket.write(jsonLine(request));
    try {
      return await readJsonLine<T>(socket);
    } catch (error) {
      if (["ENOENT", "ECONNREFUSED"].includes((error as NodeJS.ErrnoException).code ?? ""))
        return undefined;
      throw error;
    } finally {
      socket.destroy();
    }
  }, retries);
}

export interface OpenPort {
  readonly id: string;
  readonly port: number;
}

/** The side that listens. It keeps its sockets, so clients wait while the other side restarts. */
export class HandedPorts {
  readonly #peer: string;
  /** By ID. */
  readonly #sockets = new Map<string, { fd: number; to: Address }>();
  #queue: Promise<unknown> = Promise.resolve();

  /** @param peer the other side's socket */
  constructor(peer: string) {
    this.#peer = peer;
  }

  /** The port's clients are served after the next `sync`. Throws a SystemError such as EACCES. */
  open(from: Address, to: Address): OpenPort {
    const address = { protocol: protocolOf(from), ip: from.host, port: from.port };
    const fd = listen(address, { isDualStack: true });
    const id = randomUUID();
    this.#sockets.set(id, { fd, to });
    return { id, port: portOf(fd) };
  }

  /** The port is free after the next `sync`. */
  close({ id }: Pick<OpenPort, "id">): void {
    closeDescriptor(this.#sockets.get(id)!.fd);
    this.#sockets.delete(id);
  }

  /** Makes the other side relay exactly the open ports. Logs a failure. */
  sync(): Promise<void> {
    const synced = this.#queue
      .then(() => this.#send())
      .catch((error) => log.error("Failed to hand over the forwarded ports", error));
    this.#queue = synced;
    return synced;
  }

  stop(): Promise<void> {
    for (const id of this.#sockets.keys()) this.close({ id });
    return this.sync();
  }

  async #send(): Promise<void> {
    for (let before: string | undefined; ;) {
      const relay = Array.from(this.#sockets, ([id, { to }]) => ({ id, to }));
      const missing = (await ask<MissingSockets>(this.#peer, { relay })) ?? [];
      const batch = missing.filter((id) => this.#sockets.has(id)).slice(0, MAX_PASSED);
      if (batch.length === 0) return;
      if (batch.join() === before) throw new Error("the other side cannot receive the sockets");
      before = batch.join();
      const descriptors = new Map(batch.map((id) => [id, this.#sockets.get(id)!.fd]));
      sendDescriptors(inboxOf(this.#peer), descriptors);
    }
  }
}

/** Returns where a request's target is reached. */
export type TargetResolver = (to: Address) => Promise<Address & { netns?: string | undefined }>;

/** The side that relays. */
export class ReceivedPorts {
  readonly #inbox: DescriptorInbox;
  readonly #resolve: TargetResolver;
  /** The process has no other job, so it may use most of its descriptors. */
  readonly #relay = new Relay({ log, limits: defaultLimits(0.9) });
  readonly #remoteClients = new RemoteClients();
  /** The descriptors, by ID. */
  readonly #sockets = new Map<string, number>();
  #queue: Promise<unknown> = Promise.resolve();
  #lastRequest: RelayRequest = { relay: [] };
  /** Set until the first client comes, because the relay's thread takes 7 MiB. */
  #firstClient: InputSignal | undefined = new InputSignal(() => this.#startRelaying());

  /** @param path this side's socket */
  constructor(path: string, resolve: TargetResolver) {
    this.#inbox = new DescriptorInbox(inboxOf(path));
    this.#resolve = resolve;
  }

  /** Gets the ports that the other side opened before this process started. */
  async askForPorts(peer: string): Promise<void> {
    await ask(peer, { resend: true });
  }

  setPodPools(cidrs: readonly string[]): void {
    this.#remoteClients.podPools = cidrs;
    if (!this.#firstClient) this.#applyAgain();
  }

  handle(request: RelayRequest): Promise<MissingSockets> {
    this.#lastRequest = request;
    const handled = this.#queue.then(() => this.#apply(request));
    this.#queue = handled.catch(() => undefined);
    return handled;
  }

  async stop(): Promise<void> {
    await this.handle({ relay: [] });
    this.#firstClient = undefined;
    await this.#relay.stop();
    await this.#remoteClients.stop();
    this.#inbox[Symbol.dispose]();
  }

  #startRelaying(): void {
    if (!this.#firstClient) return;
    for (const socket of this.#sockets.values()) this.#firstClient.unwatch(socket);
    this.#firstClient = undefined;
    this.#applyAgain();
  }

  #applyAgain(): void {
    this.handle(this.#lastRequest).catch((error) =>
      log.error("Failed to relay the forwarded ports", error),
    );
  }

  async #apply({ relay }: RelayRequest): Promise<MissingSockets> {
    for (const [id, fd] of this.#inbox.take())
      if (this.#sockets.has(id)) closeDescriptor(fd);
      else this.#sockets.set(id, fd);
    const targets = new Map(relay.map(({ id, to }) => [id, to]));
    if (!this.#firstClient) await this.#remoteClients.sync([...targets.values()]);
    for (const [id, socket] of this.#sockets) {
      const to = targets.get(id);
      if (this.#firstClient) this.#firstClient.watch(socket);
      else this.#relay.set(id, to ? [await this.#frontendOf(socket, to)] : []);
    }
    await this.#relay.apply();
    for (const [id, socket] of this.#sockets) {
      if (targets.has(id)) continue;
      closeDescriptor(socket);
      this.#sockets.delete(id);
    }
    return [...targets.keys()].filter((id) => !this.#sockets.has(id));
  }

  async #frontendOf(socket: number, to: Address): Promise<Frontend> {
    const { host, port, netns } = await this.#resolve(to);
    const backends = [{ ip: host, port }];
    return {
      protocol: protocolOf(to),
      ip: "",
      port: portOf(socket),
      socket,
      backendNetns: netns,
      pools: to.remote
        ? [{ clients: loopbackCidrs, backends }, ...this.#remoteClients.poolsOf(to.remote, port)]
        : [{ backends }],
    };
  }
}
