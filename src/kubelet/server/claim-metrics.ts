// PVC usage metrics (upstream's pkg/kubelet/metrics/collectors/volume_stats.go).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { Logger } from "../../platform/log.ts";
import { metricFamily } from "../../platform/metrics.ts";
import type { PodContext } from "../pod/context.ts";
import type { VolumeUsage } from "../volumes/usage.ts";

/** Milliseconds to cache the result, because measuring may walk whole directories. */
const PERIOD = 60_000;

const metrics: readonly [name: string, help: string, value: (u: VolumeUsage) => number][] = [
  [
    "kubelet_volume_stats_capacity_bytes",
    "Capacity in bytes of the volume",
    (u) => u.capacity.bytes,
  ],
  [
    "kubelet_volume_stats_available_bytes",
    "Number of available bytes in the volume",
    (u) => u.free.bytes,
  ],
  ["kubelet_volume_stats_used_bytes", "Number of used bytes in the volume", (u) => u.used.bytes],
  [
    "kubelet_volume_stats_inodes",
    "Maximum number of inodes in the volume",
    (u) => u.capacity.inodes,
  ],
  ["kubelet_volume_stats_inodes_free", "Number of free inodes in the volume", (u) => u.free.inodes],
  ["kubelet_volume_stats_inodes_used", "Number of used inodes in the volume", (u) => u.used.inodes],
];

const hasClaims = ({ spec }: coreV1.Pod) =>
  spec.volumes?.some((v) => v.persistentVolumeClaim || v.ephemeral) ?? false;

interface Source {
  volumes: Pick<PodContext["volumes"], "usage">;
  log: Logger;
}

export class ClaimMetrics {
  readonly #o: Source;
  #text: Promise<string> | undefined;
  #measuredAt = 0;
  #isMeasuring = false;

  constructor(source: Source) {
    this.#o = source;
  }

  /** In Prometheus' format. */
  text(pods: readonly coreV1.Pod[], now = performance.now()): Promise<string> {
    if (this.#text === undefined || (!this.#isMeasuring && now - this.#measuredAt >= PERIOD)) {
      this.#measuredAt = now;
      this.#isMeasuring = true;
      this.#text = this.#measure(pods).finally(() => {
        this.#isMeasuring = false;
      });
      this.#text.catch(() => {
        this.#text = undefined;
      });
    }
    return this.#text;
  }

  async #measure(pods: readonly coreV1.Pod[]): Promise<string> {
    // Pods that share a claim see the same volume.
    const claims = new Map<string, [labels: Record<string, string>, usage: VolumeUsage]>();
    await Promise.all(
      pods.filter(hasClaims).map(async (pod) => {
        const namespace = pod.metadata.namespace ?? "";
        for (const { claim, ...usage } of await this.#volumesOf(pod))
          if (claim)
            claims.set(`${namespace}/${claim}`, [
              { namespace, persistentvolumeclaim: claim },
              usage,
            ]);
      }),
    );
    const all = [...claims.values()];
    return metrics
      .map(([name, help, value]) =>
        metricFamily(
          name,
          help,
          "gauge",
          all.map(([labels, usage]) => [labels, value(usage)]),
        ),
      )
      .join("");
  }

  /**
   * Skips a pod whose volumes are unresponsive or being removed, so that the others are still
   * reported.
   */
  async #volumesOf(pod: coreV1.Pod) {
    try {
      return [...(await this.#o.volumes.usage(pod)).values()];
    } catch (error) {
      this.#o.log.info(
        "Failed to get PVC stats for pod",
        { pod: `${pod.metadata.namespace}/${pod.metadata.name}`, err: error },
        4,
      );
      return [];
    }
  }
}
