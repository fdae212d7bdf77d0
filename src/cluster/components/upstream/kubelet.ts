// The kubelet's flags that kubun does not implement.
import type { ConfigKind } from "../model/component-config.ts";
import { each, refuses, refusesOn, toggles, tunes, type UnusedFlags } from "../model/unused-flags.ts";
import { client, common, delegated } from "./common.ts";

const NO_CADVISOR = "there is no cAdvisor";
const NO_CGROUPS = "limits are enforced only on pods: limit other processes where they are started";
const NO_CLOUD = "there are no cloud providers";
const REVIEWS = "requests to the kubelet API are always checked with the API server";
const OLD_CONTAINERS = "the last container of each name is kept, which is upstream's default";

export const unusedKubeletFlags: UnusedFlags = {
  ...each(
    "application-metrics-count-limit boot-id-file container-hints containerd containerd-namespace " +
      "event-storage-age-limit event-storage-event-limit global-housekeeping-interval housekeeping-interval machine-id-file " +
      "storage-driver-buffer-duration storage-driver-db storage-driver-host storage-driver-password storage-driver-table storage-driver-user",
    tunes(NO_CADVISOR),
  ),
  ...each("enable-load-reader log-cadvisor-usage storage-driver-secure", toggles(NO_CADVISOR, "false")),
  ...common,
  ...client,
  "authorization-mode": refuses(REVIEWS, "Webhook"),
  "authentication-token-webhook-cache-ttl": delegated["authentication-token-webhook-cache-ttl"]!,
  "cgroups-per-qos": toggles("pods always have cgroups per QoS class", "true"),
  ...each("cloud-config cloud-provider", refuses(NO_CLOUD, "external")),
  "provider-id": tunes("the Node is registered without spec.providerID; patch it instead"),
  "topology-manager-policy-options": tunes("the first of the smallest sets of NUMA nodes is used, with at most eight nodes"),
  "cpu-cfs-quota": toggles("CPU limits are always enforced", "true"),
  "enable-controller-attach-detach": toggles("the kubelet does not attach volumes itself", "true"),
  ...each("event-burst event-qps", tunes("Events are rate limited per object, not in total")),
  "experimental-allocatable-ignore-eviction": toggles("hard eviction thresholds are always subtracted from allocatable", "false"),
  "kernel-memcg-notification": toggles("memory pressure is checked every ten seconds", "false"),
  ...each("kube-reserved-cgroup system-reserved-cgroup", refuses(NO_CGROUPS)),
  "qos-reserved": refuses("requested memory is not reserved per QoS class"),
  "experimental-mounter-path": tunes("volumes are mounted with system calls"),
  "fail-cgroupv1": toggles("both cgroup v1 and v2 are supported", "false"),
  "hairpin-mode": tunes("hairpin traffic is configured by the CNI plugin"),
  "image-service-endpoint": refuses("images are pulled by the runtime of --container-runtime-endpoint"),
  "pod-infra-container-image": tunes("the container runtime chooses the sandbox image"),
  "runtime-cgroups": tunes("the runtime's own resource usage is not reported"),
  ...each("kubelet-cgroups system-cgroups", tunes("the kubelet moves no process to another cgroup; use the service manager")),
  "oom-score-adj": tunes("the kubelet keeps the OOM score that it inherits; use the service manager"),
  "max-open-files": tunes("the limit of open files comes from the service manager"),
  ...each("lock-file", refuses("a socket in --root-dir prevents a second kubelet")),
  "exit-on-lock-contention": toggles("there is no lock file", "false"),
  "make-iptables-util-chains": toggles("the kubelet writes no iptables rules", "false"),
  ...each("manifest-url manifest-url-header", refuses("static pods come from --pod-manifest-path")),
  ...each("maximum-dead-containers maximum-dead-containers-per-container minimum-container-ttl-duration", tunes(OLD_CONTAINERS)),
  "node-status-max-images": tunes("a node reports its 50 largest images", "50"),
  "node-status-update-frequency": tunes("a node renews its Lease every ten seconds", "10s"),
  "pods-per-core": refuses("--max-pods applies to the whole node", "0"),
  "protect-kernel-defaults": toggles("kernel settings are neither changed nor checked", "true"),
  "read-only-port": refuses("only /healthz is served without credentials", "0"),
  ...each("registry-burst registry-qps", tunes("pulls are not throttled")),
  runonce: refusesOn("the kubelet always keeps running"),
  "runtime-request-timeout": tunes("runtime requests time out after two minutes", "2m0s", "2m"),
  "serialize-image-pulls": toggles("images are pulled in parallel", "false"),
  "file-check-frequency": tunes("static pod files are watched, and read again every 20 seconds", "20s"),
  "http-check-frequency": tunes("static pods are not fetched from a URL"),
  "sync-frequency": tunes("a pod is synced when it, its containers or its volumes change"),
  "volume-plugin-dir": tunes("FlexVolume is not supported"),
  "volume-stats-agg-period": tunes("volume usage is measured on demand"),
};

export const kubeletConfig: ConfigKind = {
  kind: "KubeletConfiguration",
  apiVersion: "kubelet.config.k8s.io/v1beta1",
  dropIns: true,
  flags: {
    staticPodURL: "manifest-url",
    staticPodURLHeader: "manifest-url-header",
    "authentication.anonymous.enabled": "anonymous-auth",
    "authentication.webhook.enabled": "authentication-token-webhook",
    "authentication.webhook.cacheTTL": "authentication-token-webhook-cache-ttl",
    "authentication.x509.clientCAFile": "client-ca-file",
    "authorization.webhook.cacheAuthorizedTTL": "authorization-webhook-cache-authorized-ttl",
    "authorization.webhook.cacheUnauthorizedTTL": "authorization-webhook-cache-unauthorized-ttl",
    serverTLSBootstrap: "rotate-server-certificates",
    "memorySwap.swapBehavior": "memory-swap-behavior",
    cgroupsPerQOS: "cgroups-per-qos",
    cpuCFSQuota: "cpu-cfs-quota",
    cpuCFSQuotaPeriod: "cpu-cfs-quota-period",
    failCgroupV1: "fail-cgroupv1",
    registryPullQPS: "registry-qps",
    eventRecordQPS: "event-qps",
    makeIPTablesUtilChains: "make-iptables-util-chains",
    enableContentionProfiling: "contention-profiling",
    contentType: "kube-api-content-type",
    kubeAPIQPS: "kube-api-qps",
    "logging.flushFrequency": "log-flush-frequency",
    "logging.verbosity": "v",
  },
};
