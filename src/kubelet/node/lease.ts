// The Lease that shows the control plane that a node is alive.
import type * as coordinationV1 from "../../api/gen/coordination/v1.ts";
import { microTimestamp } from "../../api/rules/time.ts";
import { isConflict, isNotFound, StatusError } from "../../api/status.ts";
import { leases } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { FailureLog } from "../../platform/failure-log.ts";
import { Backoff, type BackoffOptions } from "../../platform/time/backoff.ts";
import { type Clock, wait } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";

const LEASE_NAMESPACE = "kube-node-lease";
const RENEWALS_PER_LEASE = 4;
const retryBackoff: BackoffOptions = { initial: 200, max: 7000 };
/** Milliseconds to wait for an answer. The client's own timeout is longer than the Lease. */
const ATTEMPT_TIMEOUT = 10_000;
/** Milliseconds after which an unanswered renewal shows that packets to the API server are lost. */
const LEASE_TIMEOUT = 8000;

export interface NodeLeaseOptions {
  transport: ApiTransport;
  name: string;
  /** The Lease's duration. */
  seconds: number;
  nodeUid(): string | undefined;
  failures: FailureLog;
  signal: AbortSignal;
  clock: Clock;
}

export class NodeLease {
  readonly #o: NodeLeaseOptions;
  #renewingSince: number | undefined;
  #refusal: string | undefined;

  constructor(options: NodeLeaseOptions) {
    this.#o = options;
  }

  /** Why the Lease is not renewed. A refused connection shows in the watches instead. */
  get problem(): string | undefined {
    const now = this.#o.clock.elapsed();
    const isUnanswered = now - (this.#renewingSince ?? now) > LEASE_TIMEOUT;
    const why = isUnanswered ? "the API server does not respond" : this.#refusal;
    return why && `cannot renew the node's Lease: ${why}`;
  }

  /** Renews the Lease until the signal aborts, and retries a failure before the next period. */
  async run(): Promise<void> {
    const { clock, signal, seconds } = this.#o;
    const period = (seconds * 1000) / RENEWALS_PER_LEASE;
    const backoff = new Backoff(retryBackoff);
    while (!signal.aborted) {
      this.#renewingSince ??= clock.elapsed();
      const isRenewed = await waitAtMost(this.#renew(), ATTEMPT_TIMEOUT, clock);
      if (isRenewed) backoff.reset();
      // Jitter spreads out nodes that started together.
      const delay = isRenewed
        ? period * (1 + 0.04 * Math.random())
        : Math.min(backoff.next(), period);
      await wait(clock, delay, signal);
    }
  }

  async #renew(): Promise<boolean> {
    const { failures, signal } = this.#o;
    try {
      await this.#write();
      this.#refusal = undefined;
      failures.succeeded();
      return true;
    } catch (error) {
      // The Lease's namespace may not exist yet.
      const isExpected = signal.aborted || isNotFound(error) || isConflict(error);
      const isRefusal = !isExpected && error instanceof StatusError && error.code < 500;
      this.#refusal = isRefusal ? error.message : undefined;
      if (!isExpected) failures.failed("Failed to ensure lease exists, will retry", error);
      return false;
    } finally {
      this.#renewingSince = undefined;
    }
  }

  async #write(): Promise<void> {
    const { transport, name, seconds, clock } = this.#o;
    const renewTime = microTimestamp(clock.now());
    const spec = { holderIdentity: name, leaseDurationSeconds: seconds, renewTime };
    try {
      await transport.patch({ ...leases, namespace: LEASE_NAMESPACE, name }, "merge", { spec });
    } catch (error) {
      if (!isNotFound(error)) throw error;
      const uid = this.#o.nodeUid();
      const lease: coordinationV1.Lease = {
        apiVersion: "coordination.k8s.io/v1",
        kind: "Lease",
        metadata: {
          name,
          namespace: LEASE_NAMESPACE,
          ...(uid ? { ownerReferences: [{ apiVersion: "v1", kind: "Node", name, uid }] } : {}),
        },
        spec,
      };
      await transport.create({ ...leases, namespace: LEASE_NAMESPACE }, lease);
    }
  }
}
