// Single-hop BFD (RFC 5880 and 5881), which detects dead neighbours within a second. This is the
// main thread's side of worker.ts.
import { logger } from "../../platform/log.ts";
import { startThread, type Thread } from "../../platform/threads.ts";
import { Diagnostic, State, stateNames } from "./packet.ts";
import type { BfdNeighbor } from "./sessions.ts";
import type { Command, Report } from "./worker.ts";

export interface BfdEvents {
  /** Called when a session comes up. */
  onSessionUp(address: string): void;
  /**
   * Called when a session goes down, other than by AdminDown.
   * @param independent the peer's Control Plane Independent bit: if set, the forwarding path has
   *   failed, and the peer's routing daemon is not merely restarting
   */
  onSessionDown(address: string, independent: boolean): void;
}

export interface BfdStatus {
  neighbor: BfdNeighbor;
  state: string;
  /** The time of the last state change, from performance.now(). */
  since: number;
  /**
   * The transmit interval and the detection time in milliseconds. Both are 0 before the first
   * packet.
   */
  interval: number;
  timeout: number;
}

export class Bfd {
  readonly #events: BfdEvents;
  readonly #log = logger("bfd");
  #worker: Thread | undefined;
  #workerExited: Promise<void> = Promise.resolve();
  readonly #sessions = new Map<string, BfdStatus>();
  #lastConfig = "[]";

  constructor(events: BfdEvents) {
    this.#events = events;
  }

  get sessions(): Iterable<BfdStatus> {
    return this.#sessions.values();
  }

  /** Replaces the set of monitored neighbours. */
  setNeighbors(neighbors: readonly BfdNeighbor[]): void {
    const config = JSON.stringify(neighbors);
    if (config === this.#lastConfig) return;
    this.#lastConfig = config;
    const desired = new Set(neighbors.map(({ address }) => address));
    for (const address of this.#sessions.keys())
      if (!desired.has(address)) this.#sessions.delete(address);
    for (const neighbor of neighbors) {
      const known = this.#sessions.get(neighbor.address);
      if (known) known.neighbor = neighbor;
      else
        this.#sessions.set(neighbor.address, {
          neighbor,
          state: stateNames[State.down],
          since: performance.now(),
          interval: 0,
          timeout: 0,
        });
    }
    this.#worker ??= this.#start();
    this.#worker.postMessage(neighbors satisfies Command);
  }

  /** Sends AdminDown to all neighbours, and stops the worker. */
  async stop(): Promise<void> {
    this.#worker?.postMessage("end" satisfies Command);
    await this.#workerExited;
  }

  #start(): Thread {
    const worker = startThread("calico/bfd/worker.ts", { name: "bfd" });
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#workerExited = promise;
    const end = () => {
      worker.terminate();
      resolve();
    };
    worker.onmessage = ({ data: report }: MessageEvent<Report>) => {
      if (report.type === "ended") end();
      else if (report.type === "changed") this.#onStateChange(report);
      else if (report.type === "timersNegotiated") this.#onTimersNegotiated(report);
      else {
        this.#log.warn(`BFD: ${report.message}`);
        // The next call of `setNeighbors` tries again.
        if (report.type === "commandFailed") this.#lastConfig = "";
      }
    };
    worker.onerror = ({ message }) => {
      this.#log.error("BFD worker thread failed", message);
      end();
    };
    return worker;
  }

  #onTimersNegotiated({ address, interval, timeout }: Report & { type: "timersNegotiated" }): void {
    const session = this.#sessions.get(address);
    if (session) Object.assign(session, { interval, timeout });
  }

  #onStateChange({ address, state, diagnostic, independent }: Report & { type: "changed" }): void {
    const session = this.#sessions.get(address);
    if (!session) return;
    session.state = stateNames[state as State];
    session.since = performance.now();
    this.#log.info("BFD session state changed", { peer: address, state: session.state }, 2);
    if (state === State.up) this.#events.onSessionUp(address);
    else if (diagnostic !== Diagnostic.administrativelyDown)
      this.#events.onSessionDown(address, independent);
  }
}
