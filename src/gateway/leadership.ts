// Every control plane machine runs a gateway. All of them serve, but only one may be the endpoint
// of the Services and write statuses.
import type * as discovery from "../api/gen/discovery/v1.ts";
import { LeaderElector } from "../client/leaderelection.ts";
import type { ApiTransport } from "../client/transport.ts";
import { logger } from "../platform/log.ts";

const lease = { namespace: "kube-system", name: "kubun-gateway" };

export class Leadership {
  readonly #transport: ApiTransport;
  readonly #identity: string;
  readonly #onChange: () => void;
  /** Set while there are other candidates. */
  #election: AbortController | undefined;
  #running: Promise<void> = Promise.resolve();
  #holdsLease = false;

  /**
   * @param identity stays the same over a restart, so that the gateway need not wait for its own
   *   Lease
   */
  constructor(transport: ApiTransport, identity: string, onChange: () => void) {
    this.#transport = transport;
    this.#identity = identity;
    this.#onChange = onChange;
  }

  get isLeader(): boolean {
    return !this.#election || this.#holdsLease;
  }

  /**
   * Starts or stops leader election. Each gateway writes through its local API server, so with a
   * single API server no Lease is needed.
   * @param apiServers the EndpointSlices of the Service "kubernetes"
   */
  update(apiServers: readonly discovery.EndpointSlice[]): void {
    const hasOtherCandidates = apiServers.some(({ endpoints }) => (endpoints?.length ?? 0) > 1);
    if (hasOtherCandidates === (this.#election !== undefined)) return;
    this.#election?.abort();
    const election = hasOtherCandidates ? new AbortController() : undefined;
    this.#election = election;
    if (election) this.#running = this.#running.then(() => this.#campaign(election.signal));
    this.#onChange();
  }

  /** Releases the Lease, so that another gateway takes over at once. */
  async stop(): Promise<void> {
    this.#election?.abort();
    await this.#running;
  }

  async #campaign(signal: AbortSignal): Promise<void> {
    const set = (holdsLease: boolean) => {
      this.#holdsLease = holdsLease;
      this.#onChange();
    };
    const callbacks = { onStartedLeading: () => set(true), onStoppedLeading: () => set(false) };
    const elector = new LeaderElector(this.#transport, {
      ...lease,
      identity: this.#identity,
      log: logger("gateway"),
      ...callbacks,
    });
    while (!signal.aborted) await elector.run(signal);
  }
}
