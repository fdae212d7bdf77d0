// Renews the Lease of each simulated node, as its kubelet would.
import type * as coordination from "../api/gen/coordination/v1.ts";
import type * as core from "../api/gen/core/v1.ts";
import { areNodesSteady } from "../api/rules/simulated.ts";
import { microTimestamp } from "../api/rules/time.ts";
import { isAlreadyExists, isNotFound } from "../api/status.ts";
import { leases } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock, Timer } from "../platform/time/clock.ts";
import { inParallel, MAX_REQUESTS } from "./parallel.ts";

const NAMESPACE = "kube-node-lease";
/** Milliseconds between checks for due renewals. */
const TICK = 1000;
/**
 * A Lease is renewed after this fraction of its duration. The kubelet uses 0.25, which would add
 * needless load with thousands of nodes.
 */
const RENEW_FRACTION = 0.6;
/**
 * The most writes that one renewal waits for. Kubelets do not wait for each other, so a slow API
 * server must not cost more nodes their heartbeats in a larger cluster.
 */
const MAX_WRITES_IN_SERIES = 32;

export class NodeLeases {
  readonly #api: ApiTransport;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #duration: number;
  /** Maps each node name to the node's UID and the time of its next Lease renewal. */
  readonly #nodes = new Map<string, { uid: string; renewAt: number; renewedAt?: number }>();
  readonly #isIdle: (since: number) => boolean;
  #timer: Timer | undefined;
  #renewalScheduled = false;
  #renewing: Promise<void> = Promise.resolve();
  #started = false;
  #stopped = false;

  /**
   * @param duration of a Lease, in milliseconds
   * @param allNodes also those that are not simulated
   */
  constructor(
    api: ApiTransport,
    duration: number,
    clock: Clock,
    log: Logger,
    allNodes: () => readonly core.Node[],
  ) {
    this.#isIdle = (since) =>
      areNodesSteady(allNodes(), (name) => (this.#nodes.get(name)?.renewedAt ?? 0) >= since);
    this.#api = api;
    this.#duration = duration;
    this.#clock = clock;
    this.#log = log;
  }

  /** Returns whether the node is new. */
  add({ metadata }: core.Node): boolean {
    const known = this.#nodes.get(metadata.name!);
    if (known?.uid === metadata.uid) return false;
    this.#nodes.set(metadata.name!, { uid: metadata.uid!, renewAt: 0 });
    this.#scheduleRenewal();
    return true;
  }
  remove(node: string): void {
    this.#nodes.delete(node);
  }

  start(): void {
    this.#started = true;
    this.#scheduleRenewal();
  }

  /** Schedules one renewal pass for all nodes that are added together. */
  #scheduleRenewal(): void {
    if (!this.#started || this.#stopped || this.#renewalScheduled) return;
    this.#renewalScheduled = true;
    this.#timer?.cancel();
    this.#timer = this.#clock.after(0, () => {
      this.#renewing = this.#renewing
        .then(() => {
          this.#renewalScheduled = false;
          return this.#renew();
        })
        .then(() => {
          if (!this.#renewalScheduled && !this.#stopped)
            this.#timer = this.#clock.after(TICK, () => this.#scheduleRenewal(), {
              isIdle: this.#isIdle,
            });
        });
    });
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    await this.#renewing;
  }

  async #renew(): Promise<void> {
    const now = this.#clock.elapsed();
    const due = [...this.#nodes].filter(([, node]) => node.renewAt <= now);
    const renew = async ([name, node]: (typeof due)[number]): Promise<void> => {
      try {
        const renewedAt = this.#clock.now();
        await this.#write(name, node.uid);
        node.renewedAt = renewedAt;
        // Jitter the second renewal, to spread out nodes that were created together.
        const wait = RENEW_FRACTION * this.#duration;
        node.renewAt = now + (node.renewAt === 0 ? wait * (0.2 + 0.8 * Math.random()) : wait);
      } catch (error) {
        this.#log.warn("Failed to renew node lease", { node: name, err: (error as Error).message });
      }
    };
    const concurrency = Math.max(MAX_REQUESTS, Math.ceil(due.length / MAX_WRITES_IN_SERIES));
    await inParallel(due, renew, concurrency);
  }

  async #write(name: string, uid: string): Promise<void> {
    const renewTime = microTimestamp(this.#clock.now());
    const target = { ...leases, namespace: NAMESPACE };
    try {
      await this.#api.patch({ ...target, name }, "merge", { spec: { renewTime } });
    } catch (error) {
      if (!isNotFound(error)) throw error;
      const owner = { apiVersion: "v1", kind: "Node", name, uid };
      const lease: coordination.Lease = {
        apiVersion: "coordination.k8s.io/v1",
        kind: "Lease",
        metadata: { name, namespace: NAMESPACE, ownerReferences: [owner] },
        spec: {
          holderIdentity: name,
          leaseDurationSeconds: Math.round(this.#duration / 1000),
          renewTime,
        },
      };
      await this.#api.create(target, lease).catch((e: unknown) => {
        if (!isAlreadyExists(e)) throw e;
      });
    }
  }
}
