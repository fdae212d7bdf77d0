// The Lease that shows the control plane that a node is alive.
import type * as coordinationV1 from "../../api/gen/coordination/v1.ts";
import { microTimestamp } from "../../api/rules/time.ts";
import { isConflict, isNotFound, StatusError } from "../../api/status.ts";
import { leases } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { FailureLog } from "../../platform/failure-log.ts";
import { type Clock, wait } from "../../platform/time/clock.ts";

const LEASE_NAMESPACE = "kube-node-lease";
const RENEWALS_PER_LEASE = 4;
const LEASE_RETRY_DELAY = 200;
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

  /** Milliseconds between renewals. */
  get period(): number {
    return (this.#o.seconds * 1000) / RENEWALS_PER_LEASE;
  }

  /** Why the Lease is not renewed. A refused connection shows in the watches instead. */
  get problem(): string | undefined {
    const now = this.#o.clock.elapsed();
    const isUnanswered = now - (this.#renewingSince ?? now) > LEASE_TIMEOUT;
    const why = isUnanswered ? "the API server does not respond" : this.#refusal;
    return why && `cannot renew the node's Lease: ${why}`;
  }

  async renew(): Promise<void> {
    this.#renewingSince = this.#o.clock.elapsed();
    this.#refusal = undefined;
    await this.#write();
    this.#renewingSince = undefined;
  }

  async #write(): Promise<void> {
    const { transport, name } = this.#o;
    const leaseDurationSeconds = this.#o.seconds;
    const target = { ...leases, namespace: LEASE_NAMESPACE, name };
    const renewTime = microTimestamp(this.#o.clock.now());
    try {
      await transport.patch(target, "merge", {
        spec: { holderIdentity: name, leaseDurationSeconds, renewTime },
      });
      this.#o.failures.succeeded();
    } catch (error) {
      if (!isNotFound(error)) return this.#failed(error);
      const uid = this.#o.nodeUid();
      const lease: coordinationV1.Lease = {
        apiVersion: "coordination.k8s.io/v1",
        kind: "Lease",
        metadata: {
          name,
          namespace: LEASE_NAMESPACE,
          ...(uid ? { ownerReferences: [{ apiVersion: "v1", kind: "Node", name, uid }] } : {}),
        },
        spec: { holderIdentity: name, leaseDurationSeconds, renewTime },
      };
      try {
        await transport.create({ ...leases, namespace: LEASE_NAMESPACE }, lease);
      } catch (createError) {
        if (!isNotFound(createError)) return this.#failed(createError);
        // The Lease namespace may not exist yet.
        await wait(this.#o.clock, LEASE_RETRY_DELAY, this.#o.signal);
        if (!this.#o.signal.aborted) await this.renew();
      }
    }
  }

  #failed(error: unknown): void {
    if (this.#o.signal.aborted || isConflict(error)) return;
    if (error instanceof StatusError && error.code < 500) this.#refusal = error.message;
    this.#o.failures.failed("Failed to ensure lease exists, will retry", error);
  }
}
