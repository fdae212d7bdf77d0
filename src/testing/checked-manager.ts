// A controller manager for tests. Stopping it checks that its controllers have finished their work:
// they come to rest, none has woken itself in a loop, and a forced sync of every object writes
// nothing.

import { WAKE_LOOP } from "../client/loop-detector.ts";
import { OffsetClock } from "../client/offset-clock.ts";
import type { ApiTransport, Target } from "../client/transport.ts";
import { ControllerManager, type ControllerManagerOptions } from "../controllers/mod.ts";
import { type Logger, logger } from "../platform/log.ts";
import { type Clock, SimulatedClock } from "../platform/time/clock.ts";
import { timeSlicerOf } from "../platform/time/time-slicer.ts";
import { nextTurn } from "../platform/time/timers.ts";

/** The controllers are idle after this many turns of the event loop without a request or an event. */
const IDLE_TURNS = 8;
/** Controllers that are still active after this many turns are in a loop. */
const MAX_ACTIVE_TURNS = 5000;
/** The milliseconds of one round, in steps. Together they outlast the controllers' short waits. */
const ROUND: readonly number[] = [300, 2000, 14_000];
const MAX_ROUNDS = 60;

/** Creating these stores nothing that a controller is responsible for. */
const isTransient = ({ resource }: Target): boolean =>
  resource === "events" || resource.endsWith("reviews");

interface AdvancingClock extends Clock {
  advance(ms: number): unknown;
}

/** One run of a controller manager, with a record of what it does. */
class Run {
  /** The writes that the API server accepted, even if they changed nothing. */
  readonly writes: string[] = [];
  readonly loops: string[] = [];
  readonly manager: ControllerManager;
  readonly #clock: AdvancingClock;
  #activity = 0;
  #pendingRequests = 0;

  constructor(options: ControllerManagerOptions, clock: AdvancingClock) {
    const { transport, transportAs, log = logger("kube-controller-manager") } = options;
    this.#clock = clock;
    this.manager = new ControllerManager({
      ...options,
      clock,
      log: this.#observedLog(log),
      transport: this.#observed(transport),
      transportAs: transportAs && ((account) => this.#observed(transportAs(account))),
    });
  }

  /** Lets `steps` pass, and returns whether the controllers wrote meanwhile. */
  async advance(steps: readonly number[]): Promise<boolean> {
    const before = this.writes.length;
    await this.#idle();
    for (const ms of steps) {
      await this.#clock.advance(ms);
      await this.#idle();
    }
    return this.writes.length > before;
  }

  async #idle(): Promise<void> {
    let activeTurns = 0;
    for (let idleTurns = 0; idleTurns < IDLE_TURNS; idleTurns++) {
      const before = this.#activity;
      await nextTurn();
      const isActive = this.#activity !== before;
      if (isActive || this.#pendingRequests > 0 || timeSlicerOf(this.#clock).hasBacklog)
        idleTurns = -1;
      if (isActive && ++activeTurns > MAX_ACTIVE_TURNS) throw this.restless();
      if (this.loops.length > 0) throw new Error(this.loops.join("\n"));
    }
  }

  restless(): Error {
    return new Error(`The controllers never come to rest: ${this.writes.slice(-5).join(", ")}`);
  }

  #observedLog(log: Logger): Logger {
    return {
      info: (...args) => log.info(...args),
      error: (...args) => log.error(...args),
      warn: (message, fields) => {
        if (message === WAKE_LOOP) this.loops.push(`${message}: ${JSON.stringify(fields)}`);
        log.warn(message, fields);
      },
    };
  }

  #observed(inner: ApiTransport): ApiTransport {
    const request = async <T>(send: () => Promise<T>): Promise<T> => {
      this.#pendingRequests++;
      try {
        return await send();
      } finally {
        this.#pendingRequests--;
        this.#activity++;
      }
    };
    const write = async <T>(verb: string, target: Target, send: () => Promise<T>): Promise<T> => {
      const response = await request(send);
      const { resource, namespace, name, subresource } = target;
      const path = [resource, namespace, name, subresource].filter(Boolean).join("/");
      if (!isTransient(target)) this.writes.push(`${verb} ${path}`);
      return response;
    };
    const onEvent = (): number => this.#activity++;
    return {
      get: (...args) => request(() => inner.get(...args)),
      list: (...args) => request(() => inner.list(...args)),
      raw: (path) => request(() => inner.raw(path)),
      create: (...args) => write("create", args[0], () => inner.create(...args)),
      update: (...args) => write("update", args[0], () => inner.update(...args)),
      patch: (...args) => write("patch", args[0], () => inner.patch(...args)),
      delete: (...args) => write("delete", args[0], () => inner.delete(...args)),
      deleteCollection: (...args) =>
        write("deletecollection", args[0], () => inner.deleteCollection(...args)),
      async *watch(...args) {
        for await (const event of inner.watch<never>(...args)) {
          onEvent();
          yield event;
        }
      },
    };
  }
}

export interface CheckedManagerOptions extends ControllerManagerOptions {
  /** By default, the clock runs in real time until the check. */
  clock?: AdvancingClock;
}

export class CheckedManager implements AsyncDisposable {
  readonly #options: CheckedManagerOptions;
  readonly #clock: AdvancingClock;
  readonly #run: Run;
  #isRunning = false;

  constructor(options: CheckedManagerOptions) {
    this.#options = options;
    this.#clock = options.clock ?? new OffsetClock();
    this.#run = new Run(options, this.#clock);
  }

  async start(): Promise<void> {
    await this.#run.manager.start();
    this.#isRunning = true;
  }

  get metrics(): ControllerManager["metrics"] {
    return this.#run.manager.metrics;
  }

  notReady(): string | undefined {
    return this.#run.manager.notReady();
  }

  /**
   * Advances the clock until the controllers have stopped writing.
   * @returns the time since which they have not written
   */
  async settle(): Promise<number> {
    for (let round = 0; round < MAX_ROUNDS; round++) {
      const since = this.#clock.now();
      if (!(await this.#run.advance(ROUND))) return since;
    }
    throw this.#run.restless();
  }

  /** Stops the controllers in the middle of their work, without the check. */
  async kill(): Promise<void> {
    this.#isRunning = false;
    await this.#run.manager.stop();
  }

  /** Stops the controllers once they are at rest. Throws if they have left work undone. */
  async stop(): Promise<void> {
    if (!this.#isRunning) return this.kill();
    const since = await this.settle().finally(() => this.kill());
    // New controllers sync every object. They repeat the start of the quiet time, so that no
    // deadline passes for them that had not for the old ones.
    const again = new Run(this.#options, new SimulatedClock(since));
    try {
      await again.manager.start();
      await again.advance(ROUND.slice(0, -1));
    } finally {
      await again.manager.stop();
    }
    if (again.writes.length > 0)
      throw new Error(`A forced sync found work left undone: ${again.writes.join(", ")}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
