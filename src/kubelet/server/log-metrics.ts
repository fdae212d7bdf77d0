// The size of containers' logs (upstream's pkg/kubelet/metrics/collectors/log_metrics.go).
import { dirname } from "node:path";
import { diskUsage } from "../../platform/linux/disk-usage.ts";
import { metricFamily, type Sample } from "../../platform/metrics.ts";
import type { RuntimePod } from "../../pod/runtime-pod.ts";

export async function logMetrics(pods: Iterable<RuntimePod>): Promise<string> {
  const samples: Sample[] = [];
  for (const { uid, namespace, name: pod, containers } of [...pods])
    for (const { name: container, state, logPath } of containers) {
      if (state !== "running" || !logPath) continue;
      // One unreadable directory must not fail the scrape.
      const usage = await diskUsage(dirname(logPath)).catch(() => undefined);
      if (usage) samples.push([{ container, namespace, pod, uid }, usage.bytes]);
    }
  return metricFamily(
    "kubelet_container_log_filesystem_used_bytes",
    "Bytes that the logs of a running container take on the disk.",
    "gauge",
    samples,
  );
}
