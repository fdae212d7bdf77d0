// Stops a pod's containers, and keeps their grace periods so that a deletion can shorten them.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { ContainerToKill } from "../../pod/actions.ts";
import { isLive, type RuntimeContainer, type RuntimePod } from "../../pod/runtime-pod.ts";
import { formatRpcError } from "../cri/client.ts";
import { type PodContext, recorder } from "./context.ts";
import { GracePeriod } from "./grace.ts";
import {
  allSettledOrThrow,
  gracePeriod,
  killContainer,
  killPod,
  resetContainers,
} from "./killer.ts";

/**
 * The minimum milliseconds between restarts of all containers, which have no backoff. Upstream's
 * relist period has the same effect.
 */
const MIN_RESET_INTERVAL = 1000;

export class PodStopper {
  readonly #ctx: PodContext;
  /** The grace periods of containers that are being stopped. */
  readonly #gracePeriods = new Set<GracePeriod>();
  #lastReset = Number.NEGATIVE_INFINITY;

  constructor(ctx: PodContext) {
    this.#ctx = ctx;
  }

  shortenGrace(seconds: number): void {
    for (const grace of this.#gracePeriods) grace.shorten(seconds);
  }

  /** Tracks the grace period while `work` runs. */
  async withGrace<T>(seconds: number, work: (grace: GracePeriod) => Promise<T>): Promise<T> {
    const grace = new GracePeriod(seconds, this.#ctx.clock);
    this.#gracePeriods.add(grace);
    try {
      return await work(grace);
    } finally {
      this.#gracePeriods.delete(grace);
    }
  }

  /** Stops the containers and sandboxes, and returns the runtime's new state. */
  async killPod(pod: coreV1.Pod, rt: RuntimePod, seconds: number): Promise<RuntimePod> {
    await this.withGrace(seconds, (grace) => killPod(this.#ctx, pod, rt, grace));
    return this.#ctx.pleg.refresh(pod.metadata.uid!);
  }

  /** Stops some containers, and returns the runtime's new state. */
  async killContainers(pod: coreV1.Pod, kills: readonly ContainerToKill[]): Promise<RuntimePod> {
    await allSettledOrThrow(kills.map((kill) => this.#killOne(pod, kill)));
    return this.#ctx.pleg.refresh(pod.metadata.uid!);
  }

  /** Stops the pod for good. Throws if a container still runs. */
  async terminate(pod: coreV1.Pod, rt: RuntimePod, seconds: number): Promise<void> {
    const ctx = this.#ctx;
    try {
      await this.withGrace(seconds, (grace) => killPod(ctx, pod, rt, grace));
    } catch (error) {
      recorder(ctx, pod)("Warning", "FailedKillPod", `error killing pod: ${formatRpcError(error)}`);
      throw error;
    }
    const after = await ctx.pleg.refresh(pod.metadata.uid!);
    if (after.containers.some(isLive))
      throw new Error("containers are still running after they were stopped");
  }

  /**
   * Removes containers for a restart of all of them. If it is too early for that, returns the
   * milliseconds to wait, and otherwise 0.
   */
  async reset(pod: coreV1.Pod, containers: readonly RuntimeContainer[]): Promise<number> {
    const { clock, pleg } = this.#ctx;
    const wait = this.#lastReset + MIN_RESET_INTERVAL - clock.elapsed();
    if (wait > 0) return wait;
    this.#lastReset = clock.elapsed();
    await resetContainers(this.#ctx, pod, containers);
    await pleg.refresh(pod.metadata.uid!);
    return 0;
  }

  #killOne(pod: coreV1.Pod, { reason, spec, container, message }: ContainerToKill): Promise<void> {
    const probe =
      reason === "LivenessProbe"
        ? spec?.livenessProbe
        : reason === "StartupProbe"
          ? spec?.startupProbe
          : undefined;
    const seconds = probe?.terminationGracePeriodSeconds ?? gracePeriod(pod);
    const podIP = this.#ctx.pleg.get(pod.metadata.uid!).sandboxes[0]?.ips[0];
    return this.withGrace(seconds, (grace) =>
      killContainer(this.#ctx, { pod, container, grace, message, podIP }),
    );
  }
}
