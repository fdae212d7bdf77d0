// The Lease of a single control plane's controller manager or scheduler. It keeps a second one on
// standby, but is no election: the component starts at once, and keeps running if a renewal fails,
// because no other candidate can write to this API server then either.
import type * as coordination from "../../api/gen/coordination/v1.ts";
import { holderHealth } from "../../api/rules/leases.ts";
import { microTimestamp } from "../../api/rules/time.ts";
import { isAlreadyExists, isConflict, isNotFound } from "../../api/status.ts";
import { leases } from "../../client/resources.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";
import { logger } from "../../platform/log.ts";
import { type Clock, realClock, wait } from "../../platform/time/clock.ts";

/** It is the same after a restart, a restore and a clone, so that none waits for the Lease. */
const IDENTITY = "kubun-up";
/** Those of a node's Lease, so that an idle cluster seldom writes to its disk. */
const DURATION_SECONDS = 40;
const RENEW_INTERVAL = 10_000;

const isLost = (error: unknown): boolean => isConflict(error) || isAlreadyExists(error);

export class SoleLease {
  readonly #api: ApiTransport;
  readonly #target: Target & { name: string };
  readonly #clock: Clock;

  constructor(api: ApiTransport, name: string, clock: Clock = realClock) {
    this.#api = api;
    this.#target = { ...leases, namespace: "kube-system", name };
    this.#clock = clock;
  }

  /** Whether another candidate leads. */
  async isTaken(): Promise<boolean> {
    const cached = this.#read({ resourceVersion: "0" });
    return this.#isForeign(await cached.catch((error: unknown) => this.#logFailure(error)));
  }

  /**
   * Renews the Lease until the signal aborts, or until another candidate has it.
   * @param onHolder if given, it is told of another candidate, and the Lease is taken again once
   *   that has gone
   */
  async hold(signal: AbortSignal, onHolder?: (isForeign: boolean) => void): Promise<void> {
    while (!signal.aborted) {
      const isForeign = await this.#renew(signal);
      if (signal.aborted || (isForeign && !onHolder)) return;
      onHolder?.(isForeign);
      await wait(this.#clock, RENEW_INTERVAL, signal);
    }
  }

  /** Resolves with whether another candidate has the Lease. */
  async #renew(signal: AbortSignal): Promise<boolean> {
    try {
      const lease = await this.#read();
      if (this.#isForeign(lease)) return true;
      if (!signal.aborted) await this.#write(lease, IDENTITY);
    } catch (error) {
      if (isLost(error) && (await this.isTaken())) return true;
      this.#logFailure(error);
    }
    return false;
  }

  /** Frees the Lease for an election, also if an earlier process held it. */
  async release(): Promise<void> {
    try {
      const lease = await this.#read();
      if (lease?.spec?.holderIdentity === IDENTITY) await this.#write(lease, "");
    } catch (error) {
      this.#logFailure(error);
    }
  }

  async #read(options?: { resourceVersion: string }): Promise<coordination.Lease | undefined> {
    try {
      return await this.#api.get<coordination.Lease>(this.#target, options);
    } catch (error) {
      if (!isNotFound(error)) throw error;
      return undefined;
    }
  }

  #isForeign(lease: coordination.Lease | undefined): boolean {
    if (lease?.spec?.holderIdentity === IDENTITY) return false;
    return holderHealth(lease, this.#clock.now()).healthy === true;
  }

  async #write(lease: coordination.Lease | undefined, holderIdentity: string): Promise<void> {
    const { name, ...collection } = this.#target;
    const now = microTimestamp(this.#clock.now());
    const isRenewal = lease?.spec?.holderIdentity === holderIdentity;
    const spec: coordination.LeaseSpec = {
      leaseTransitions: 0,
      ...lease?.spec,
      holderIdentity,
      leaseDurationSeconds: DURATION_SECONDS,
      acquireTime: isRenewal ? lease.spec?.acquireTime : now,
      renewTime: now,
    };
    if (lease) await this.#api.update(this.#target, { ...lease, spec });
    else
      await this.#api.create(collection, {
        apiVersion: "coordination.k8s.io/v1",
        kind: "Lease",
        metadata: { name },
        spec,
      });
  }

  #logFailure(err: unknown): undefined {
    logger(this.#target.name).info("Failed to read or write the Lease", { err }, 2);
  }
}
