// Finds out whether any backend of a TCP frontend listens. The kernel completes a client's handshake
// before the relay sees it, so the relay has to know beforehand whether to refuse.
//
// A probe sends a SYN, and answers the reply with a reset. The backend's program never sees it.
import { Errno } from "../../platform/ffi.ts";
import { EPOLLOUT, type Epoll } from "../../platform/linux/epoll.ts";
import { connectTo, resetOnClose, setOption, socketFor, type Target } from "./sockets.ts";

/** The probes of one frontend in one round, including those that still wait for an answer. */
const MAX_PROBES = 16;

export interface PortCheckContext {
  readonly epoll: Epoll;
  /** The checks that have not found a listening backend, the next one to probe first. */
  readonly portChecks: Set<PortCheck>;
}

interface FrontendPort {
  /** Returns whether it worked. */
  open(): boolean;
  close(): void;
}

export class PortCheck {
  readonly #context: PortCheckContext;
  readonly #port: FrontendPort;
  #targets: readonly Target[] = [];
  #next = 0;
  /** The name of the backend that was found to listen. */
  #listening: string | undefined;
  readonly #refusing = new Set<string>();
  /** The sockets of unanswered probes, by backend name. */
  readonly #probes = new Map<string, number>();

  constructor(context: PortCheckContext, port: FrontendPort) {
    this.#context = context;
    this.#port = port;
  }

  /** @param targets by name */
  setTargets(targets: ReadonlyMap<string, Target>): void {
    this.#targets = [...targets.values()];
    if (this.#listening !== undefined && targets.has(this.#listening)) return;
    this.stop();
    this.start();
  }

  /** Probes until a backend listens. The port stays as it is until there is an answer. */
  start(): void {
    if (this.#context.portChecks.has(this)) return;
    this.#listening = undefined;
    this.probe();
  }

  stop(): void {
    this.#context.portChecks.delete(this);
    for (const fd of this.#probes.values()) this.#context.epoll.close(fd);
    this.#probes.clear();
    this.#refusing.clear();
  }

  /** Probes the next backends. */
  probe(): void {
    const { portChecks } = this.#context;
    portChecks.delete(this);
    portChecks.add(this);
    const count = Math.min(this.#targets.length, MAX_PROBES - this.#probes.size);
    for (let i = 0; i < count && this.#listening === undefined; i++) {
      const target = this.#targets[this.#next++ % this.#targets.length]!;
      if (!this.#probes.has(target.name)) this.#send(target);
    }
  }

  #send(target: Target): void {
    const fd = socketFor(target.sockaddr, "tcp", target.netns);
    if (fd < 0) return;
    setOption(fd, "deferAck", 1);
    setOption(fd, "synRetries", 1);
    resetOnClose(fd);
    let code = connectTo(fd, target);
    // A pod on this node has answered already.
    if (code === Errno.EINPROGRESS) code = connectTo(fd, target);
    const onEvents = (): void => this.#onAnswer(target, fd, connectTo(fd, target));
    if (code === Errno.EALREADY && this.#context.epoll.add(fd, EPOLLOUT, { onEvents }))
      this.#probes.set(target.name, fd);
    else this.#onAnswer(target, fd, code);
  }

  #onAnswer({ name }: Target, fd: number, code: number): void {
    this.#probes.delete(name);
    this.#context.epoll.close(fd);
    if (code === 0 && this.#port.open()) {
      this.#listening = name;
      this.stop();
    } else if (code === Errno.ECONNREFUSED) {
      // Silence does not count: a busy backend drops SYNs, and must keep its clients.
      this.#refusing.add(name);
      if (this.#refusing.size === this.#targets.length) this.#port.close();
    }
  }
}
