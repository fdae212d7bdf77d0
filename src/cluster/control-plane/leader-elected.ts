import type { Settings } from "../../api/options/settings.ts";
import { checkElectionTiming, LeaderElector } from "../../client/leaderelection.ts";
import type { electionOptions } from "../../client/settings.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component, ComponentFinding } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import { realClock, wait } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { randomUUID } from "../../platform/uuid.ts";
import type { SoleLease } from "./sole-lease.ts";

/** The timeout for releasing the lease, in milliseconds. */
const RELEASE_TIMEOUT = 1000;

export interface LeaderElectedOptions {
  name: string;
  /** The name of the Lease. */
  lease: string;
  /** That of the Lease. Defaults to kube-system. */
  namespace?: string | undefined;
  /**
   * Unique among the candidates. Without it, the component runs unconditionally until
   * `enableLeaderElection`.
   */
  identity?: string | undefined;
  /** Held while there is no election. If another candidate has it, this one stands for election. */
  soleLease?: SoleLease | undefined;
  /**
   * Whether it keeps running instead, while another holds the sole Lease. A second scheduler usually
   * has other profiles, and so replaces nothing.
   */
  runsBesideHolder?: boolean;
  /** Overrides the durations of the election. */
  timing?: Partial<Settings<typeof electionOptions>>;
  transport: ApiTransport;
  /**
   * Creates a new instance for each term as leader, because the previous one's caches are stale.
   */
  make(): Component;
}

export class LeaderElected implements Component {
  readonly name: string;
  readonly #options: LeaderElectedOptions;
  readonly #stop = new AbortController();
  readonly #stopHolding = new AbortController();
  #holding: Promise<void> | undefined;
  #component: Component | undefined;
  #elector: LeaderElector | undefined;
  /** Why the last term ended, until the next candidacy. */
  #failure: string | undefined;
  #leading = false;
  /** Whether it stands for election only because another candidate took the sole Lease. */
  #isDisplaced = false;
  #isBesideHolder = false;
  #running: Promise<void> | undefined;

  constructor(options: LeaderElectedOptions) {
    this.name = options.name;
    this.#options = options;
  }

  /** Under leader election, says whether this candidate is the leader. */
  get address(): string | undefined {
    if (!this.#running) return this.#component?.address;
    return this.#leading ? "leader" : "standby";
  }

  get findings(): readonly ComponentFinding[] {
    if (this.#isBesideHolder) return [{ code: "LeaseShared", detail: this.name }];
    return this.#isDisplaced && !this.#leading ? [{ code: "LeaseTaken", detail: this.name }] : [];
  }

  /** Starts the component. With leader election, resolves without waiting for the lease. */
  async start(): Promise<void> {
    const { identity, make, soleLease, runsBesideHolder } = this.#options;
    if (identity !== undefined) return this.enableLeaderElection(identity);
    const standBy = (): Promise<void> => {
      const enabled = this.enableLeaderElection(`kubun_${randomUUID()}`);
      this.#isDisplaced = true;
      return enabled;
    };
    if (soleLease && !runsBesideHolder && (await soleLease.isTaken())) return standBy();
    const { signal } = this.#stopHolding;
    if (signal.aborted) return;
    this.#component = make();
    this.#leading = true;
    const onHolder = (isForeign: boolean): void => {
      this.#isBesideHolder = isForeign;
    };
    this.#holding = soleLease?.hold(signal, runsBesideHolder ? onHolder : undefined);
    await this.#component.start();
    this.#holding
      ?.then(() => (signal.aborted ? undefined : standBy()))
      .catch((error: unknown) => logger(this.name).error("Failed to stand by", error));
  }

  /** Enables leader election. Resolves once the component runs only while it holds the lease. */
  async enableLeaderElection(identity: string): Promise<void> {
    this.#isDisplaced = false;
    if (this.#running) return;
    this.#leading = false;
    this.#isBesideHolder = false;
    this.#stopHolding.abort();
    await this.#component?.stop();
    this.#running ??= this.#run(identity);
  }

  /** A standby counts as ready if it could take over. */
  notReady(): string | undefined {
    return this.#leading ? this.#component?.notReady() : (this.#failure ?? this.#elector?.problem);
  }

  async stop(): Promise<void> {
    // The sole Lease needs no release, because the API server stops too.
    this.#stopHolding.abort();
    // The component stops before another candidate can become leader.
    await this.#component?.stop();
    this.#stop.abort();
    // Without a quorum the lease cannot be released, so it expires.
    await waitAtMost(this.#running, RELEASE_TIMEOUT);
  }

  async #run(identity: string): Promise<void> {
    const { signal } = this.#stop;
    const { lease, namespace = "kube-system", timing, transport, make, soleLease } = this.#options;
    if (soleLease) {
      await this.#holding;
      await soleLease.release();
    }
    while (!signal.aborted) {
      const component = make();
      this.#component = component;
      const failed = new AbortController();
      const elector = new LeaderElector(transport, {
        ...timing,
        namespace,
        name: lease,
        identity,
        work: component,
        onStartedLeading: () => {
          this.#leading = true;
          component.start().catch((error: unknown) => {
            logger(this.name).error(
              "Failed to start after winning the leader election; releasing the lease",
              error,
            );
            this.#failure = (error as Error).message;
            failed.abort();
          });
        },
        onStoppedLeading: () => {
          this.#leading = false;
        },
      });
      this.#elector = elector;
      await elector.run(AbortSignal.any([signal, failed.signal]));
      await component.stop();
      if (this.#failure === undefined && !elector.hasResigned) continue;
      // Every other candidate tries at least once in this time.
      await wait(realClock, 3 * checkElectionTiming(timing ?? {}).retryPeriod, signal);
      this.#failure = undefined;
    }
  }
}
