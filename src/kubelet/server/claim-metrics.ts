// PVC usage metrics (upstream's pkg/kubelet/metrics/collectors/volume_stats.go).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { Logger } from "../../platform/log.ts";
import { metricFamily } from "../../platform/metrics.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import type { PodContext } from "../pod/context.ts";
import type { VolumeUsage } from "../volumes/usage.ts";

/** Milliseconds for which a scrape waits for a measurement, before it uses the previous one. */
const MAX_WAIT = 1000;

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
  clock: Clock;
  log: Logger;
}

interface Measurement {
  /** The last result. */
  volumes: readonly (VolumeUsage & { claim?: string })[];
  running?: Promise<void> | undefined;
}

export class ClaimMetrics {
  readonly #o: Source;
  /** By pod UID. */
  #measurements = new Map<string | undefined, Measurement>();

  constructor(source: Source) {
    this.#o = source;
  }

  /** In Prometheus' format. The volume manager decides how often a volume is really measured. */
  async text(pods: readonly coreV1.Pod[]): Promise<string> {
    const measured = pods.filter(hasClaims).map((pod) => [pod, this.#measure(pod)] as const);
    this.#measurements = new Map(measured.map(([pod, it]) => [pod.metadata.uid, it]));
    const running = Promise.all(measured.map(([, it]) => it.running));
    await waitAtMost(running, MAX_WAIT, this.#o.clock);
    // Pods that share a claim see the same volume.
    const claims = new Map<string, [labels: Record<string, string>, usage: VolumeUsage]>();
    for (const [pod, { volumes }] of measured) {
      const namespace = pod.metadata.namespace ?? "";
      for (const { claim, ...usage } of volumes)
        if (claim)
          claims.set(`${namespace}/${claim}`, [{ namespace, persistentvolumeclaim: claim }, usage]);
    }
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

  /** Starts a measurement, unless one is running. */
  #measure(pod: coreV1.Pod): Measurement {
    const measurement = this.#measurements.get(pod.metadata.uid) ?? { volumes: [] };
    measurement.running ??= this.#volumesOf(pod).then((volumes) => {
      measurement.volumes = volumes;
      measurement.running = undefined;
    });
    return measurement;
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
