// The kubelet's metrics. As upstream, they are process-wide, because certificate rotation, for
// example, starts before the kubelet exists.
import { defaultBuckets, exponentialBuckets, MetricSet } from "../../platform/metrics.ts";

const set = new MetricSet();

export const histograms = set.histograms;

export const metrics = {
  podStart: set.histogram(
    "kubelet_pod_start_duration_seconds",
    "Seconds from when the kubelet first sees a pod until the pod runs.",
    [
      0.5, 1, 2, 3, 4, 5, 6, 8, 10, 20, 30, 45, 60, 120, 180, 240, 300, 360, 480, 600, 900, 1200,
      1800, 2700, 3600,
    ],
  ),
  podWorker: set.histogram(
    "kubelet_pod_worker_duration_seconds",
    "Seconds to sync a pod, by create, update or sync.",
    defaultBuckets,
  ),
  cgroups: set.histogram(
    "kubelet_cgroup_manager_duration_seconds",
    "Seconds to create, update or destroy a cgroup.",
    defaultBuckets,
  ),
  relist: set.histogram(
    "kubelet_pleg_relist_duration_seconds",
    "Seconds to list all pods of the container runtime.",
    defaultBuckets,
  ),
  relistInterval: set.histogram(
    "kubelet_pleg_relist_interval_seconds",
    "Seconds between two lists of all pods.",
    defaultBuckets,
  ),
  runtimeCalls: set.counter(
    "kubelet_runtime_operations_total",
    "Calls to the container runtime, by operation.",
  ),
  runtimeErrors: set.counter(
    "kubelet_runtime_operations_errors_total",
    "Failed calls to the container runtime, by operation.",
  ),
  runtimeDuration: set.histogram(
    "kubelet_runtime_operations_duration_seconds",
    "Latency in seconds of calls to the container runtime, by operation.",
    exponentialBuckets(0.005, 2.5, 14),
  ),
  listStreams: set.counter(
    "kubelet_cri_list_streaming_total",
    "Streaming list calls to the container runtime, by operation and result.",
  ),
  storage: set.histogram(
    "storage_operation_duration_seconds",
    "Seconds to mount or unmount a volume, by plugin and status.",
    [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600],
  ),
  imagePulls: set.histogram(
    "kubelet_image_pull_duration_seconds",
    "Seconds to pull an image, with the time in the queue, by the image's size.",
    [1, 5, 10, 20, 30, 60, 120, 180, 240, 300, 360, 480, 600, 900, 1200, 1800, 2700, 3600],
  ),
  collectedImages: set.counter(
    "kubelet_image_garbage_collected_total",
    "Images that were deleted for their age, or for space.",
  ),
  credentialProvider: set.histogram(
    "kubelet_credential_provider_plugin_duration",
    "Seconds that a credential provider ran.",
    defaultBuckets,
  ),
  credentialProviderErrors: set.counter(
    "kubelet_credential_provider_plugin_errors_total",
    "Failed runs of a credential provider.",
  ),
  terminatedContainers: set.counter(
    "kubelet_terminated_containers_total",
    "Containers that have terminated, by type, exit code and reason.",
  ),
  imageVolumesRequested: set.counter(
    "kubelet_image_volume_requested_total",
    "Image volumes that containers have asked for.",
  ),
  imageVolumesMounted: set.counter(
    "kubelet_image_volume_mounted_succeed_total",
    "Image volumes that were mounted.",
  ),
  imageVolumeErrors: set.counter(
    "kubelet_image_volume_mounted_errors_total",
    "Image volumes that could not be mounted.",
  ),
  preemptions: set.counter(
    "kubelet_preemptions",
    "Pods that were stopped for a critical pod, by the resource that it lacked.",
  ),
  clientRenewErrors: set.counter(
    "kubelet_certificate_manager_client_expiration_renew_errors",
    "Failed renewals of the client certificate.",
  ),
  serverRenewErrors: set.counter(
    "kubelet_server_expiration_renew_errors",
    "Failed renewals of the serving certificate.",
  ),
};

// As in Prometheus' Go client, a histogram without labels is served before its first observation.
for (const histogram of [metrics.podStart, metrics.relist, metrics.relistInterval])
  histogram.series();
for (const name of ["imageVolumesRequested", "imageVolumesMounted", "imageVolumeErrors"] as const)
  metrics[name].inc(0);

const ttls = {
  client: set.gauge(
    "kubelet_certificate_manager_client_ttl_seconds",
    "Seconds until the client certificate expires.",
  ),
  server: set.gauge(
    "kubelet_certificate_manager_server_ttl_seconds",
    "Seconds until the serving certificate expires.",
  ),
};

/** When each certificate that the kubelet rotates expires, in milliseconds since the epoch. */
export const certificateExpiries = new Map<keyof typeof ttls, number>();

export function recordedMetrics(): string {
  for (const [which, expiry] of certificateExpiries) {
    ttls[which].set(Math.trunc((expiry - Date.now()) / 1000));
    metrics[`${which}RenewErrors`].inc(0);
  }
  return set.text();
}
