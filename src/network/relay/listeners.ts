// The worker's side of the listening sockets: accepts TCP connections, and keeps UDP flows.

import { copyBytes } from "../../platform/bytes.ts";
import { Errno, errno, libc, ptr } from "../../platform/ffi.ts";
import { EPOLLET, EPOLLIN, type Watcher } from "../../platform/linux/epoll.ts";
import type { Balancer } from "./balancer.ts";
import { Connection, type ConnectionContext } from "./connection.ts";
import { flowAddresses, payload, receiveFromClient, sendToClient } from "./datagrams.ts";
import { counters, frontendKey, type Limits, type SavedFlow } from "./model.ts";
import { PortCheck, type PortCheckContext } from "./port-check.ts";
import {
  backendSocket,
  connectTo,
  DESCRIPTOR_FLAGS,
  listenAgain,
  portOf,
  preferSourcePort,
  resetOnClose,
  SOCKADDR_SIZE,
  stopListening,
  type Target,
} from "./sockets.ts";

/** The connections or datagrams that one socket gets before the others have their turn. */
const BATCH = 16;
/** Milliseconds after which a silent UDP flow is forgotten, as conntrack does. */
const FLOW_TIMEOUT = 120_000;

export interface RelayContext extends ConnectionContext, PortCheckContext {
  readonly limits: Limits;
  readonly counters: Int32Array;
  /** All flows, the one that has been idle longest first. */
  readonly flows: Set<Flow>;
  /** The listeners that could not accept, because the process had no descriptor left. */
  readonly paused: Set<TcpListener>;
}

export interface Listener extends Watcher {
  setBalancer(balancer: Balancer): void;
  /** Stops using the socket. TCP connections continue. */
  remove(): void;
}

const acceptedAddress = new Uint8Array(SOCKADDR_SIZE);
const acceptedLength = new Uint32Array(1);

export class TcpListener implements Listener {
  readonly #context: RelayContext;
  readonly #fd: number;
  readonly #portCheck: PortCheck | undefined;
  readonly #onUnreachable = (): void => this.#portCheck?.start();
  #balancer: Balancer;
  #isMuted = false;

  constructor(context: RelayContext, fd: number, balancer: Balancer) {
    this.#context = context;
    this.#fd = fd;
    this.#balancer = balancer;
    if (balancer.frontend.followsBackends)
      this.#portCheck = new PortCheck(context, {
        open: () => this.#open(),
        close: () => stopListening(fd),
      });
    this.setBalancer(balancer);
  }

  setBalancer(balancer: Balancer): void {
    this.#balancer = balancer;
    this.#portCheck?.setTargets(balancer.targets());
  }

  remove(): void {
    this.#portCheck?.stop();
    this.#context.paused.delete(this);
    this.#context.epoll.remove(this.#fd);
  }

  resume(): void {
    this.#context.paused.delete(this);
    this.#isMuted = false;
    this.#context.epoll.modify(this.#fd, EPOLLIN);
  }

  onEvents(): void {
    const context = this.#context;
    for (let i = 0; i < BATCH; i++) {
      acceptedLength[0] = SOCKADDR_SIZE;
      const fd = libc().accept4(
        this.#fd,
        ptr(acceptedAddress),
        ptr(acceptedLength),
        DESCRIPTOR_FLAGS,
      );
      if (fd < 0) return this.#onAcceptError(errno());
      if (context.connections.size < context.limits.connections)
        new Connection(
          context,
          this.#balancer,
          fd,
          copyBytes(acceptedAddress),
          this.#onUnreachable,
        ).start();
      else this.#refuse(fd);
    }
  }

  #open(): boolean {
    this.resume();
    return listenAgain(this.#fd);
  }

  #refuse(fd: number): void {
    Atomics.add(this.#context.counters, counters.overLimit, 1);
    resetOnClose(fd);
    this.#context.epoll.close(fd);
  }

  /** Each change makes the kernel report a hang-up once more, so this must not be repeated. */
  #mute(): void {
    if (!this.#isMuted) this.#context.epoll.modify(this.#fd, EPOLLET);
    this.#isMuted = true;
  }

  #onAcceptError(code: number): void {
    // A socket that does not listen reports a hang-up, which would end every wait at once.
    if (code === Errno.EINVAL) return this.#mute();
    if (code !== Errno.EMFILE && code !== Errno.ENFILE) return;
    // The connection stays in the queue, and would end every wait at once.
    this.#mute();
    this.#context.paused.add(this);
  }
}

export class UdpListener implements Listener {
  readonly context: RelayContext;
  readonly fd: number;
  /** By the bytes of `flowAddresses`. */
  readonly flows = new Map<string, Flow>();
  #balancer: Balancer;

  constructor(context: RelayContext, fd: number, balancer: Balancer) {
    this.context = context;
    this.fd = fd;
    this.#balancer = balancer;
  }

  /** A UDP client cannot notice that its backend is gone, so its next datagram starts a new flow. */
  setBalancer(balancer: Balancer): void {
    this.#balancer = balancer;
    for (const flow of this.flows.values())
      if (!balancer.permits(flow.addresses, flow.target)) flow.close();
  }

  remove(): void {
    for (const flow of this.flows.values()) flow.close();
    this.context.epoll.remove(this.fd);
  }

  onEvents(): void {
    for (let i = 0; i < BATCH; i++) {
      const length = receiveFromClient(this.fd);
      if (length < 0) return;
      const key = flowAddresses.toString("latin1");
      (this.flows.get(key) ?? this.#openFlow(key))?.send(length);
    }
  }

  saveFlows(): [frontend: string, SavedFlow[]] {
    const flows = Array.from(this.flows.values(), (flow) => flow.save());
    return [frontendKey(this.#balancer.frontend), flows];
  }

  /** Continues the flows of an earlier relay. */
  restoreFlows(saved: readonly SavedFlow[]): void {
    for (const { key, target: name, sourcePort } of saved) {
      const target = this.#balancer.servingTarget(name);
      flowAddresses.write(key, "latin1");
      if (target && !this.flows.has(key)) this.#connect(key, target, sourcePort)?.touch();
    }
  }

  #openFlow(key: string): Flow | undefined {
    const target = this.#balancer.choose(flowAddresses, performance.now());
    return target && this.#connect(key, target, 0);
  }

  #connect(key: string, target: Target, sourcePort: number): Flow | undefined {
    const { flows, limits, epoll } = this.context;
    if (flows.size >= limits.flows) flows.values().next().value?.close();
    const fd = backendSocket(target, "udp", flowAddresses);
    if (fd < 0) return undefined;
    if (sourcePort > 0) preferSourcePort(fd, target, sourcePort);
    const flow = new Flow(this, key, target, fd);
    this.flows.set(key, flow);
    if (connectTo(fd, target) === 0 && epoll.add(fd, EPOLLIN, flow)) return flow;
    flow.close();
    return undefined;
  }
}

/** The datagrams between one client and its backend, which has a socket for that client. */
export class Flow implements Watcher {
  readonly addresses = new Uint8Array(flowAddresses);
  readonly target: Target;
  readonly #listener: UdpListener;
  readonly #key: string;
  readonly #fd: number;
  #usedAt = 0;

  constructor(listener: UdpListener, key: string, target: Target, fd: number) {
    this.#listener = listener;
    this.#key = key;
    this.target = target;
    this.#fd = fd;
  }

  isExpired(now: number): boolean {
    return now - this.#usedAt > FLOW_TIMEOUT;
  }

  /** Sends the start of `payload` to the backend. */
  send(length: number): void {
    this.touch();
    if (libc().send(this.#fd, ptr(payload), length, 0) < 0) this.#onError(errno());
  }

  onEvents(): void {
    this.touch();
    for (let i = 0; i < BATCH; i++) {
      const length = libc().recv(this.#fd, ptr(payload), payload.length, 0);
      if (length < 0) return this.#onError(errno());
      sendToClient(this.#listener.fd, this.addresses, length);
    }
  }

  close(): void {
    const { context, flows } = this.#listener;
    flows.delete(this.#key);
    context.flows.delete(this);
    context.epoll.close(this.#fd);
  }

  save(): SavedFlow {
    return { key: this.#key, target: this.target.name, sourcePort: portOf(this.#fd) };
  }

  touch(): void {
    const { flows } = this.#listener.context;
    this.#usedAt = performance.now();
    flows.delete(this);
    flows.add(this);
  }

  /** After a refusal by the backend, the client's next datagram starts a new flow. */
  #onError(code: number): void {
    if (code !== Errno.EAGAIN && code !== Errno.EMSGSIZE) this.close();
  }
}
