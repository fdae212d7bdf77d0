import { LeaderElector } from "../../client/leaderelection.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { waitAtMost } from "../../platform/time/wait.ts";

/** Milliseconds that giving the lease back may take. */
const RELEASE = 1000;

export interface LeaderElectedOptions {
  name: string;
  /** Of the Lease in kube-system. */
  lease: string;
  /** Unique among the candidates. Without it, the component runs unconditionally until `standForElection`. */
  identity?: string | undefined;
  transport: ApiTransport;
  /** A new instance for each time that it leads, as what the last one knew is old. */
  make(): Component;
}

export class LeaderElected implements Component {
  readonly name: string;
  readonly #options: LeaderElectedOptions;
  readonly #stop = new AbortController();
  #component: Component | undefined;
  #leading = false;
  #running: Promise<void> | undefined;

  constructor(options: LeaderElectedOptions) {
    this.name = options.name;
    this.#options = options;
  }

  /** Whether it is the one that works, if it stands for election. */
  get address(): string | undefined {
    if (!this.#running) return this.#component?.address;
    return this.#leading ? "leader" : "standby";
  }

  /** A candidate does not wait to be elected. */
  async start(): Promise<void> {
    const { identity, make } = this.#options;
    if (identity !== undefined) return this.standForElection(identity);
    this.#component = make();
    this.#leading = true;
    await this.#component.start();
  }

  /** Resolves once the component works only while it holds the lease. */
  async standForElection(identity: string): Promise<void> {
    if (this.#running) return;
    this.#leading = false;
    await this.#component?.stop();
    this.#running = this.#run(LeaderElector, identity);
  }

  /** A candidate that waits to lead is as ready as the leader. */
  notReady(): string | undefined {
    return this.#leading ? this.#component?.notReady() : undefined;
  }

  async stop(): Promise<void> {
    // Work ends before another may lead.
    await this.#component?.stop();
    this.#stop.abort();
    // Without a quorum the lease can't be given back, and runs out.
    await waitAtMost(this.#running, RELEASE);
  }

  async #run(Elector: typeof import("../../client/leaderelection.ts").LeaderElector, identity: string): Promise<void> {
    const { signal } = this.#stop;
    const { lease, transport, make } = this.#options;
    while (!signal.aborted) {
      const component = make();
      this.#component = component;
      const failed = new AbortController();
      const elector = new Elector(transport, {
        namespace: "kube-system",
        name: lease,
        identity,
        onStartedLeading: () => {
          this.#leading = true;
          component.start().catch((error: unknown) => {
            logger(this.name).error("Failed to start after winning the leader election; releasing the lease", error);
            failed.abort();
          });
        },
        onStoppedLeading: () => {
          this.#leading = false;
        },
      });
      await elector.run(AbortSignal.any([signal, failed.signal]));
      await component.stop();
    }
  }
}
