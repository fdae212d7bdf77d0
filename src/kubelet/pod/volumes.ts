// The volumes of one pod. Those in use are set up before its sandbox, and projected ones are
// refreshed together: some time after their API objects change, and at once when the pod changes or
// one of its containers starts.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { errorMessage } from "../../platform/errors.ts";
import { usedVolumes } from "../../pod/volumes.ts";
import {
  AttachLimitError,
  ClaimError,
  MissingSourceError,
  OperationError,
} from "../volumes/plugin.ts";
import { type PodContext, recorder } from "./context.ts";
import { RefreshTimer } from "./refresh-timer.ts";

/**
 * Thrown when some volumes cannot be set up yet. A FailedMount event has already been recorded for
 * each failure.
 */
export class VolumesNotReady extends Error {
  override name = "VolumesNotReady";
}

export class PodVolumes {
  readonly #ctx: PodContext;
  /** The names of the volumes that this kubelet has set up. */
  readonly #mounted = new Set<string>();
  /**
   * Initially true, because a pod that was already running when the kubelet started may have
   * outdated volume content.
   */
  #stale = true;
  /** The names of the volumes whose last refresh failed. */
  readonly #failed = new Set<string>();
  readonly #timer: RefreshTimer;

  /** @param onStale called when a change has become due, and needs a `refresh` */
  constructor(ctx: PodContext, onStale: () => void) {
    this.#ctx = ctx;
    this.#timer = new RefreshTimer(ctx.clock, ctx.syncFrequency, () => {
      this.invalidate();
      onStale();
    });
  }

  /** Makes the next `refresh` rewrite the volumes. */
  invalidate(): void {
    this.#stale = true;
  }

  objectChanged(): void {
    this.#timer.changed();
  }

  /** Whether the volumes need a refresh, for example because the last refresh failed. */
  get isStale(): boolean {
    return this.#stale || this.#failed.size > 0;
  }

  stop(): void {
    this.#timer.reset();
  }

  /** Applies the changes that are not due yet, so that a container starts with the newest files. */
  async catchUp(pod: coreV1.Pod): Promise<void> {
    if (!this.#timer.isPending) return;
    this.invalidate();
    await this.refresh(pod);
  }

  /**
   * Sets up missing volumes, and refreshes the others. Throws VolumesNotReady or AttachLimitError.
   */
  async setUp(pod: coreV1.Pod, signal: AbortSignal): Promise<void> {
    const { mounted = [], missing = [] } = Object.groupBy(usedVolumes(pod), ({ name }) =>
      this.#mounted.has(name) ? "mounted" : "missing",
    );
    await this.refresh(pod, mounted);
    if (signal.aborted) return;
    const failed = await this.#forEachVolume(pod, missing, async (volume) => {
      await this.#ctx.volumes.setUp(pod, volume);
      this.#mounted.add(volume.name);
    });
    if (signal.aborted) return;
    const unmounted = `unmounted volumes=[${[...failed.keys()].join(" ")}]`;
    if ([...failed.values()].some((error) => error instanceof AttachLimitError))
      throw new AttachLimitError(
        `Node has reached its volume attachment limit, rejecting pod. ${unmounted}`,
      );
    if (failed.size > 0) throw new VolumesNotReady(unmounted);
  }

  /** Refreshes the volumes that project API objects, if those objects may have changed. */
  async refresh(
    pod: coreV1.Pod,
    volumes: readonly coreV1.Volume[] = usedVolumes(pod),
  ): Promise<void> {
    if (!this.#stale && this.#failed.size === 0) return;
    const due = this.#stale ? volumes : volumes.filter(({ name }) => this.#failed.has(name));
    if (this.#stale) this.#timer.reset();
    this.#stale = false;
    this.#failed.clear();
    const failed = await this.#forEachVolume(pod, due, (volume) =>
      this.#ctx.volumes.refresh(pod, volume),
    );
    // Running containers keep the old content.
    for (const [volume, error] of failed) {
      const fields = {
        pod: `${pod.metadata.namespace}/${pod.metadata.name}`,
        volume,
        err: (error as Error).message,
      };
      const message = "Failed to refresh pod volume; containers keep the current contents";
      // A deleted Secret or ConfigMap is reported to the pod's owner by an event, and is not an
      // error of the node.
      if (error instanceof MissingSourceError) this.#ctx.log.info(message, fields, 2);
      else {
        this.#ctx.log.warn(message, fields);
        this.#failed.add(volume);
      }
    }
  }

  /**
   * Runs `work` on all volumes concurrently. Records a FailedMount event for each failure, and
   * returns the errors by volume name.
   */
  async #forEachVolume(
    pod: coreV1.Pod,
    volumes: readonly coreV1.Volume[],
    work: (volume: coreV1.Volume) => Promise<void>,
  ): Promise<Map<string, unknown>> {
    const { startFailures, clock } = this.#ctx;
    const failed = new Map<string, unknown>();
    await Promise.all(
      volumes.map(async (volume) => {
        try {
          await work(volume);
          startFailures.succeeded(pod, `volume ${volume.name}`);
        } catch (error) {
          if (error instanceof Error && error.name === "AbortError") return;
          failed.set(volume.name, error);
          const message = errorMessage(error);
          startFailures.failed(pod, `volume ${volume.name}`, message, clock.elapsed());
          recorder(this.#ctx, pod)(
            "Warning",
            error instanceof OperationError ? error.reason : "FailedMount",
            error instanceof OperationError || error instanceof ClaimError
              ? message
              : `MountVolume.SetUp failed for volume ${JSON.stringify(volume.name)} : ${message}`,
          );
        }
      }),
    );
    return failed;
  }
}
