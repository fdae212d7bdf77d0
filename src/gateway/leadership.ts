// Every control plane machine runs a gateway, and users can start more. All of them serve, but only
// one may be the endpoint of the Services and write statuses.
import type * as discovery from "../api/gen/discovery/v1.ts";
import { isNotFound } from "../api/status.ts";
import { LeaderElector } from "../client/leaderelection.ts";
import { leases, resource } from "../client/resources.ts";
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
  /** Set once there may be a candidate that the API servers do not reveal. */
  #isContested = false;

  /** @param identity unique among the gateways. With the same after a restart, it need not wait. */
  constructor(transport: ApiTransport, identity: string, onChange: () => void) {
    this.#transport = transport;
    this.#identity = identity;
    this.#onChange = onChange;
  }

  /**
   * Whether this gateway may write now. Outside an election it looks at the Lease first, which a
   * gateway that a user has started would hold.
   */
  async mayPublish(): Promise<boolean> {
    if (!this.#election && (await this.#isHeldByAnother())) this.contest();
    return !this.#election || this.#holdsLease;
  }

  /** Takes part in the election from now on, however many API servers there are. */
  contest(): void {
    this.#isContested = true;
    this.#setElection(true);
  }

  /**
   * Starts or stops leader election. A machine's gateway writes through its local API server, so
   * with a single API server it saves the renewals of a Lease.
   * @param apiServers the EndpointSlices of the Service "kubernetes"
   */
  update(apiServers: readonly discovery.EndpointSlice[]): void {
    const hasOtherMachines = apiServers.some(({ endpoints }) => (endpoints?.length ?? 0) > 1);
    this.#setElection(hasOtherMachines || this.#isContested);
  }

  async #isHeldByAnother(): Promise<boolean> {
    try {
      const { spec } = await resource(this.#transport, leases, lease.namespace).get(lease.name);
      const { holderIdentity, renewTime = "", leaseDurationSeconds = 0 } = spec;
      const isCurrent = Date.parse(renewTime) + leaseDurationSeconds * 1000 > Date.now();
      return isCurrent && Boolean(holderIdentity) && holderIdentity !== this.#identity;
    } catch (error) {
      if (isNotFound(error)) return false;
      throw error;
    }
  }

  #setElection(hasOtherCandidates: boolean): void {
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
