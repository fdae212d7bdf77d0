// Leader election by a Lease (k8s.io/client-go/tools/leaderelection): one of
// several instances holds it, renews it, and stops working when it can't.

import type * as coordinationV1 from "../api/gen/coordination/v1.ts";
import { type Settings, withDefaults } from "../api/options/settings.ts";
import { microTimestamp } from "../api/rules/time.ts";
import { isAlreadyExists, isConflict, isNotFound } from "../api/status.ts";
import type { Component } from "../platform/component.ts";
import { errorMessage } from "../platform/errors.ts";
import { FailureLog } from "../platform/failure-log.ts";
import { type Logger, logger } from "../platform/log.ts";
import { type Clock, realClock, wait } from "../platform/time/clock.ts";
import { leases } from "./resources.ts";
import { retryNow } from "./retry-now.ts";
import { electionOptions } from "./settings.ts";
import type { ApiTransport } from "./transport.ts";

export interface LeaderElectionOptions extends Partial<Settings<typeof electionOptions>> {
  namespace: string;
  name: string;
  /** Unique to this instance: "<host>_<uuid>". */
  identity: string;
  /** Called when this instance becomes the leader. The signal aborts when it stops leading. */
  onStartedLeading(signal: AbortSignal): void;
  onStoppedLeading(): void;
  /** Replaces the elector's own message about standing by. */
  onNewLeader?(identity: string): void;
  /**
   * What the leader runs. If it has an `apiProblem` for `renewDeadline` although the Lease can be
   * renewed, it is stopped and the Lease is released.
   */
  work?: Pick<Component, "apiProblem" | "stop">;
  /** Whether no other candidate runs on this clock, which may then skip the renewals. */
  isOnlyCandidate?(): boolean;
  clock?: Clock;
  log?: Logger;
}

/** The maximum jitter of a retry, as a multiple of the retry period. */
const JITTER_FACTOR = 1.2;
/** A timer that is late by more milliseconds than this means that the process was stalled. */
const STALL_THRESHOLD = 100;

/**
 * Returns the durations with their defaults. Throws a RangeError unless leaseDuration >
 * renewDeadline > retryPeriod × 1.2.
 */
export function checkElectionTiming(
  given: Partial<Settings<typeof electionOptions>>,
): Settings<typeof electionOptions> {
  const timing = withDefaults(electionOptions, given);
  for (const [name, milliseconds] of Object.entries(timing))
    if (!(milliseconds > 0))
      throw new RangeError(`${name} must be greater than zero: got ${milliseconds}`);
  if (timing.leaseDuration <= timing.renewDeadline)
    throw new RangeError("leaseDuration must be greater than renewDeadline");
  if (timing.renewDeadline <= JITTER_FACTOR * timing.retryPeriod)
    throw new RangeError("renewDeadline must be greater than retryPeriod*JitterFactor");
  return timing;
}

export class LeaderElector {
  readonly #transport: ApiTransport;
  readonly #options: LeaderElectionOptions;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #failures: FailureLog;
  readonly #leaseDuration: number;
  readonly #renewDeadline: number;
  readonly #retryPeriod: number;
  /**
   * The last observed Lease, its spec as JSON, and the local monotonic time at which the spec was
   * seen to change.
   */
  #observed: { lease?: coordinationV1.Lease; text: string; at: number } = { text: "", at: 0 };
  #reportedLeader: string | undefined;
  #problem: string | undefined;
  #hasResigned = false;
  /** The time of the first of consecutive renewals at which `work` had a problem. */
  #stalledSince: number | undefined;

  /** Throws as `checkElectionTiming` does. */
  constructor(transport: ApiTransport, options: LeaderElectionOptions) {
    this.#transport = transport;
    this.#options = options;
    this.#clock = options.clock ?? realClock;
    this.#log = options.log ?? logger("leaderelection");
    this.#failures = new FailureLog({
      log: this.#log,
      clock: this.#clock,
      severity: "error",
      recovery: "The leader election works again",
      fields: { lock: `${options.namespace}/${options.name}`, server: transport.host },
    });
    const { leaseDuration, renewDeadline, retryPeriod } = checkElectionTiming(options);
    this.#leaseDuration = leaseDuration;
    this.#renewDeadline = renewDeadline;
    this.#retryPeriod = retryPeriod;
  }

  get isLeader(): boolean {
    return this.#observed.lease?.spec.holderIdentity === this.#options.identity;
  }

  /** Why this candidate cannot lead, other than that another does. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Whether `run` has ended because of a problem of `work`. */
  get hasResigned(): boolean {
    return this.#hasResigned;
  }

  /** Runs until the signal aborts or leadership is lost. On an abort, it releases the lease. */
  async run(signal: AbortSignal): Promise<void> {
    const lock = `${this.#options.namespace}/${this.#options.name}`;
    let loggedHolder: string | undefined;
    while (!signal.aborted && !(await this.#tryAcquireOrRenew())) {
      const holder = this.#observed.lease?.spec.holderIdentity;
      if (holder && holder !== loggedHolder && !this.#options.onNewLeader)
        this.#log.info("Standing by, because another candidate holds the lease", { lock, holder });
      loggedHolder = holder;
      await wait(this.#clock, this.#retryPeriod * (1 + Math.random() * JITTER_FACTOR), signal);
    }
    if (signal.aborted && !this.isLeader) return;
    this.#log.info("Successfully acquired lease", { lock });
    const leading = new AbortController();
    const stopLeading = () => leading.abort();
    signal.addEventListener("abort", stopLeading, { once: true });
    if (!signal.aborted) this.#options.onStartedLeading(leading.signal);
    try {
      await this.#renew(signal);
    } finally {
      signal.removeEventListener("abort", stopLeading);
      leading.abort();
      this.#options.onStoppedLeading();
    }
  }

  async #renew(signal: AbortSignal): Promise<void> {
    const elapsed = () => this.#clock.elapsed();
    // Other candidates count the lease's duration from when they see the renewal, which is after it
    // was sent.
    const deadlineAfter = (sentAt: number) =>
      Math.min(elapsed() + this.#renewDeadline, sentAt + this.#leaseDuration);
    let deadline = deadlineAfter(elapsed());
    let isRenewed = true;
    const isIdle = () => isRenewed && this.#options.isOnlyCandidate?.() === true;
    while (!signal.aborted) {
      const due = elapsed() + this.#retryPeriod;
      await wait(this.#clock, this.#retryPeriod, signal, { isIdle });
      if (signal.aborted) break;
      const sentAt = elapsed();
      // After a stall, allow one more attempt. If another candidate has taken over, it fails with a
      // conflict.
      if (sentAt - due > STALL_THRESHOLD) deadline = Math.max(deadline, sentAt + this.#retryPeriod);
      isRenewed = await this.#tryUntil(deadline);
      if (isRenewed) {
        deadline = deadlineAfter(sentAt);
        if (await this.#stopIfStalled()) break;
        continue;
      }
      this.#stalledSince = undefined;
      if (elapsed() >= deadline) {
        this.#log.error("Failed to renew lease", undefined, {
          lock: `${this.#options.namespace}/${this.#options.name}`,
        });
        return;
      }
    }
    await this.#release();
  }

  /** Returns whether it has stopped `work`. */
  async #stopIfStalled(): Promise<boolean> {
    const { work } = this.#options;
    const problem = work?.apiProblem?.();
    const now = this.#clock.elapsed();
    if (!work || problem === undefined) {
      this.#stalledSince = undefined;
      return false;
    }
    // The API server answers, so watches that only wait out a back-off can resume.
    if (this.#stalledSince === undefined) retryNow();
    this.#stalledSince ??= now;
    if (now - this.#stalledSince < this.#renewDeadline) return false;
    this.#problem = `gave up its Lease: ${problem}`;
    this.#log.warn("Releasing the lease, because the watches have ended", { err: problem });
    this.#hasResigned = true;
    await work.stop();
    return true;
  }

  /** Like #tryAcquireOrRenew, but returns false at the deadline even if the request hangs. */
  async #tryUntil(deadline: number): Promise<boolean> {
    const answered = new AbortController();
    const expire = async () => {
      await wait(this.#clock, deadline - this.#clock.elapsed(), answered.signal);
      // After a stall, the response may be waiting unread.
      if (this.#clock.elapsed() - deadline > STALL_THRESHOLD)
        await wait(this.#clock, this.#retryPeriod, answered.signal);
      return false;
    };
    try {
      return await Promise.race([this.#tryAcquireOrRenew(), expire()]);
    } finally {
      answered.abort();
    }
  }

  /** Returns whether this instance holds the lease. Never throws. */
  async #tryAcquireOrRenew(): Promise<boolean> {
    const { namespace, name } = this.#options;
    try {
      const isHolder = await this.#acquireOrRenew();
      this.#failures.succeeded();
      return isHolder;
    } catch (error) {
      if (isConflict(error) || isAlreadyExists(error)) {
        this.#log.info("Another candidate wrote the lease first", { err: error }, 2);
        return false;
      }
      this.#problem = `cannot hold the Lease ${namespace}/${name}: ${(error as Error).message}`;
      this.#failures.failed("Failed to acquire or renew the leader election lease", error);
      return false;
    }
  }

  async #acquireOrRenew(): Promise<boolean> {
    const { namespace, name, identity } = this.#options;
    const now = this.#clock.now();
    const spec: coordinationV1.LeaseSpec = {
      holderIdentity: identity,
      leaseDurationSeconds: Math.round(this.#leaseDuration / 1000),
      acquireTime: microTimestamp(now),
      renewTime: microTimestamp(now),
      leaseTransitions: 0,
    };
    let current: coordinationV1.Lease;
    try {
      // The leader updates its last written version, and reads only after a conflict.
      current = this.isLeader
        ? this.#observed.lease!
        : await this.#transport.get<coordinationV1.Lease>({ ...leases, namespace, name });
    } catch (error) {
      if (!isNotFound(error)) throw error;
      const created = {
        apiVersion: "coordination.k8s.io/v1",
        kind: "Lease",
        metadata: { namespace, name },
        spec,
      };
      this.#observe(
        await this.#transport.create<coordinationV1.Lease>({ ...leases, namespace }, created),
      );
      return true;
    }
    this.#observe(current);
    const holder = current.spec.holderIdentity ?? "";
    const isHolder = holder === identity;
    const duration = (current.spec.leaseDurationSeconds ?? 0) * 1000;
    if (
      !isHolder &&
      holder !== "" &&
      this.#observed.at + Math.max(duration, 1) > this.#clock.elapsed()
    ) {
      // A Lease of the usual duration soon expires by itself.
      if (
        this.#clock.elapsed() - this.#observed.at > this.#renewDeadline &&
        duration > this.#leaseDuration
      )
        this.#problem = `${holder} holds the Lease ${namespace}/${name}, and does not renew it`;
      return false;
    }
    spec.acquireTime = isHolder ? current.spec.acquireTime : spec.acquireTime;
    spec.leaseTransitions = (current.spec.leaseTransitions ?? 0) + (isHolder ? 0 : 1);
    const next = { ...current, spec: { ...current.spec, ...spec } };
    try {
      this.#observe(
        await this.#transport.update<coordinationV1.Lease>({ ...leases, namespace, name }, next),
      );
      return true;
    } catch (error) {
      // The observed lease may be stale, so read it before the next attempt.
      this.#observed = { text: "", at: this.#clock.elapsed() };
      throw error;
    }
  }

  #observe(lease: coordinationV1.Lease): void {
    this.#problem = undefined;
    const text = JSON.stringify(lease.spec);
    if (text !== this.#observed.text) this.#observed = { lease, text, at: this.#clock.elapsed() };
    else this.#observed.lease = lease;
    const holder = lease.spec.holderIdentity ?? "";
    if (holder === this.#reportedLeader) return;
    this.#reportedLeader = holder;
    this.#options.onNewLeader?.(holder);
  }

  /**
   * Clears the Lease's holder, so that another candidate can take over without waiting for the
   * Lease to expire.
   */
  async #release(): Promise<void> {
    const { lease } = this.#observed;
    if (!lease || !this.isLeader) return;
    const { namespace, name } = this.#options;
    const now = microTimestamp(this.#clock.now());
    const spec = {
      ...lease.spec,
      holderIdentity: "",
      leaseDurationSeconds: 1,
      renewTime: now,
      acquireTime: now,
    };
    try {
      await this.#transport.update({ ...leases, namespace, name }, { ...lease, spec });
    } catch (error) {
      this.#log.warn("Failed to release the leader election lease", {
        err: errorMessage(error),
      });
    }
    this.#observed = { text: "", at: 0 };
  }
}
