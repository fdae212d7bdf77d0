// The relay's thread. It waits in epoll, and returns to its event loop only for messages.
import { libc, ptr } from "../../platform/ffi.ts";
import { EPOLLIN, Epoll } from "../../platform/linux/epoll.ts";
import { Balancer, BalancerState } from "./balancer.ts";
import { type Listener, type RelayContext, TcpListener, UdpListener } from "./listeners.ts";
import {
  counters,
  type Frontend,
  frontendKey,
  type Sessions,
  type WorkerMessage,
  type WorkerTask,
} from "./model.ts";
import { PipePool } from "./pipes.ts";

/** Milliseconds between checks of timeouts, while there is something that can time out. */
const SWEEP_PERIOD = 500;
/** Milliseconds between rounds of probes, while the port of a frontend is closed. */
const PROBE_PERIOD = 100;
/** The frontends in one round. */
const MAX_PROBED = 32;

declare const self: Worker;

class RelayWorker {
  readonly #task: WorkerTask;
  readonly #context: RelayContext;
  readonly #balancing = new BalancerState(Math.random() * 2 ** 32);
  /** By descriptor. */
  readonly #listeners = new Map<number, Listener>();
  readonly #messages: WorkerMessage[] = [];
  /** The flows of an earlier relay, until the first frontends are set. */
  #savedFlows: Sessions["flows"] | undefined;
  #received = 0;
  #sweptAt = 0;
  #probedAt = 0;
  #hasEnded = false;

  constructor(task: WorkerTask) {
    this.#task = task;
    this.#context = {
      epoll: new Epoll(),
      pipes: new PipePool(task.limits.pipes),
      limits: task.limits,
      counters: task.counters,
      connections: new Set(),
      connecting: new Set(),
      flows: new Set(),
      paused: new Set(),
      portChecks: new Set(),
    };
    const now = performance.now();
    this.#balancing.restoreAffinities(task.sessions?.affinities ?? [], Date.now() - now, now);
    this.#savedFlows = task.sessions?.flows;
  }

  /** Leaves the message to `run`, which closes the connections if anything fails. */
  onMessage(message: WorkerMessage): void {
    this.#messages.push(message);
  }

  async run(): Promise<void> {
    const { wakeFd, counters: shared } = this.#task;
    const { epoll, connections, connecting, flows, paused, portChecks } = this.#context;
    try {
      const count = new Uint8Array(8);
      epoll.add(wakeFd, EPOLLIN, { onEvents: () => libc().read(wakeFd, ptr(count), 8) });
      while (!this.#hasEnded) {
        const message = this.#messages.shift();
        if (message) this.#handle(message);
        // Messages are delivered only while this loop yields.
        else if (this.#received < Atomics.load(shared, counters.posted))
          await new Promise((resolve) => setImmediate(resolve));
        else if (connecting.size + flows.size + paused.size + portChecks.size === 0)
          epoll.dispatch(-1);
        else {
          epoll.dispatch(portChecks.size > 0 ? PROBE_PERIOD : SWEEP_PERIOD);
          const now = performance.now();
          this.#sweep(now);
          this.#probe(now);
        }
        shared[counters.connections] = connections.size;
        shared[counters.flows] = flows.size;
        shared[counters.tables] = this.#balancing.maglev.tables;
        shared[counters.picks] = this.#balancing.picker.picks;
      }
    } finally {
      this.#close();
    }
  }

  #handle(message: WorkerMessage): void {
    this.#received++;
    if (message === "end") {
      this.#hasEnded = true;
      return;
    }
    if (typeof message === "string") return postMessage(this.#sessions(message === "sessions"));
    for (const [fd, frontend] of message) this.#setListener(fd, frontend);
    this.#savedFlows = undefined;
    postMessage("done");
  }

  #sessions(withFlows: boolean): Sessions {
    const listeners = withFlows ? [...this.#listeners.values()] : [];
    const flows = listeners.flatMap((listener) =>
      listener instanceof UdpListener && listener.flows.size > 0 ? [listener.saveFlows()] : [],
    );
    return {
      affinities: this.#balancing.saveAffinities(Date.now() - performance.now()),
      flows: Object.fromEntries(flows),
    };
  }

  #setListener(fd: number, frontend: Frontend | undefined): void {
    const existing = this.#listeners.get(fd);
    if (!frontend) {
      existing?.remove();
      this.#listeners.delete(fd);
      return;
    }
    const balancer = new Balancer(frontend, this.#balancing);
    if (existing) return existing.setBalancer(balancer);
    const kind = frontend.protocol === "tcp" ? TcpListener : UdpListener;
    const listener = new kind(this.#context, fd, balancer);
    this.#listeners.set(fd, listener);
    if (!this.#context.epoll.add(fd, EPOLLIN, listener))
      throw new Error(`failed to watch port ${frontend.port}`);
    if (listener instanceof UdpListener)
      listener.restoreFlows(this.#savedFlows?.[frontendKey(frontend)] ?? []);
  }

  #sweep(now: number): void {
    if (now - this.#sweptAt < SWEEP_PERIOD) return;
    this.#sweptAt = now;
    const { connecting, flows, paused } = this.#context;
    for (const connection of connecting) connection.checkDeadline(now);
    for (const listener of paused) listener.resume();
    for (const flow of flows) {
      if (!flow.isExpired(now)) break;
      flow.close();
    }
  }

  #probe(now: number): void {
    if (now - this.#probedAt < PROBE_PERIOD) return;
    this.#probedAt = now;
    for (const check of this.#context.portChecks.values().take(MAX_PROBED).toArray()) check.probe();
  }

  #close(): void {
    const { epoll, pipes, connections, flows, portChecks } = this.#context;
    for (const check of portChecks) check.stop();
    for (const connection of connections) connection.abort();
    for (const flow of flows) flow.close();
    pipes.close();
    epoll[Symbol.dispose]();
  }
}

let worker: RelayWorker | undefined;
self.onmessage = ({ data }: MessageEvent<WorkerTask | WorkerMessage>) => {
  if (worker) return worker.onMessage(data as WorkerMessage);
  worker = new RelayWorker(data as WorkerTask);
  void worker.run().then(() => postMessage("done"), reportError);
};
