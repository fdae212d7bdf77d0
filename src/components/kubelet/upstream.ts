// The kubelet's flags that kubun does not implement.
import type { ConfigKind } from "../model/component-config.ts";
import {
  forFlags,
  ignoredBoolean,
  ignoredFlag,
  rejectedFlag,
  rejectedIfTrue,
  type UnusedFlags,
} from "../model/unused-flags.ts";
import {
  unusedClientFlags,
  unusedCommonFlags,
  unusedDelegatedAuthFlags,
} from "../model/upstream.ts";

const NO_CADVISOR = "there is no cAdvisor";
const NO_CGROUPS = "limits are enforced only on pods: limit other processes where they are started";
const NO_CLOUD = "there are no cloud providers";
const REVIEWS = "requests to the kubelet API are always checked with the API server";
const OLD_CONTAINERS = "the last container of each name is kept, which is upstream's default";

export const unusedKubeletFlags: UnusedFlags = {
  ...forFlags(
    "application-metrics-count-limit boot-id-file container-hints containerd containerd-namespace " +
      "event-storage-age-limit event-storage-event-limit global-housekeeping-interval housekeeping-interval machine-id-file " +
      "storage-driver-buffer-duration storage-driver-db storage-driver-host storage-driver-password storage-driver-table storage-driver-user",
    ignoredFlag(NO_CADVISOR),
  ),
  ...forFlags(
    "enable-load-reader log-cadvisor-usage storage-driver-secure",
    ignoredBoolean(NO_CADVISOR, "false"),
  ),
  ...unusedCommonFlags,
  ...unusedClientFlags,
  "authorization-mode": rejectedFlag(REVIEWS, "Webhook"),
  "authentication-token-webhook-cache-ttl":
    unusedDelegatedAuthFlags["authentication-token-webhook-cache-ttl"]!,
  "cgroups-per-qos": ignoredBoolean("pods always have cgroups per QoS class", "true"),
  ...forFlags("cloud-config cloud-provider", rejectedFlag(NO_CLOUD, "external")),
  "topology-manager-policy-options": ignoredFlag(
    "the first of the smallest sets of NUMA nodes is used, with at most eight nodes",
  ),
  "cpu-cfs-quota": ignoredBoolean("CPU limits are always enforced", "true"),
  "enable-controller-attach-detach": ignoredBoolean(
    "the kubelet does not attach volumes itself",
    "true",
  ),
  ...forFlags(
    "event-burst event-qps",
    ignoredFlag("Events are rate limited per object, not in total"),
  ),
  "experimental-allocatable-ignore-eviction": ignoredBoolean(
    "hard eviction thresholds are always subtracted from allocatable",
    "false",
  ),
  "kernel-memcg-notification": ignoredBoolean(
    "memory pressure is checked every ten seconds",
    "false",
  ),
  ...forFlags("kube-reserved-cgroup system-reserved-cgroup", rejectedFlag(NO_CGROUPS)),
  "qos-reserved": rejectedFlag("requested memory is not reserved per QoS class"),
  "experimental-mounter-path": ignoredFlag("volumes are mounted with system calls"),
  "fail-cgroupv1": ignoredBoolean("both cgroup v1 and v2 are supported", "false"),
  "hairpin-mode": ignoredFlag("hairpin traffic is configured by the CNI plugin"),
  "image-service-endpoint": rejectedFlag(
    "images are pulled by the runtime of --container-runtime-endpoint",
  ),
  "pod-infra-container-image": ignoredFlag("the container runtime chooses the sandbox image"),
  "runtime-cgroups": ignoredFlag("the runtime's own resource usage is not reported"),
  ...forFlags(
    "kubelet-cgroups system-cgroups",
    ignoredFlag("the kubelet moves no process to another cgroup; use the service manager"),
  ),
  "oom-score-adj": ignoredFlag("the kubelet takes -999 where the kernel allows it", "-999"),
  "max-open-files": ignoredFlag("the limit of open files comes from the service manager"),
  ...forFlags("lock-file", rejectedFlag("a socket in --root-dir prevents a second kubelet")),
  "exit-on-lock-contention": ignoredBoolean("there is no lock file", "false"),
  "make-iptables-util-chains": ignoredBoolean(
    "the kubelet writes no iptables rules; a node of 'kubun up' creates the chain KUBE-IPTABLES-HINT",
    "false",
  ),
  ...forFlags(
    "manifest-url manifest-url-header",
    rejectedFlag("static pods come from --pod-manifest-path"),
  ),
  ...forFlags(
    "maximum-dead-containers maximum-dead-containers-per-container minimum-container-ttl-duration",
    ignoredFlag(OLD_CONTAINERS),
  ),
  "node-status-max-images": ignoredFlag("a node reports its 50 largest images", "50"),
  "node-status-update-frequency": ignoredFlag("a node renews its Lease every ten seconds", "10s"),
  "pods-per-core": rejectedFlag("--max-pods applies to the whole node", "0"),
  "protect-kernel-defaults": ignoredBoolean(
    "kernel settings are neither changed nor checked",
    "true",
  ),
  "read-only-port": rejectedFlag("only /healthz is served without credentials", "0"),
  ...forFlags("registry-burst registry-qps", ignoredFlag("pulls are not throttled")),
  runonce: rejectedIfTrue("the kubelet always keeps running"),
  "runtime-request-timeout": ignoredFlag(
    "runtime requests time out after two minutes",
    "2m0s",
    "2m",
  ),
  "serialize-image-pulls": ignoredBoolean("images are pulled in parallel", "false"),
  "file-check-frequency": ignoredFlag(
    "static pod files are watched, and read again every 20 seconds",
    "20s",
  ),
  "http-check-frequency": ignoredFlag("static pods are not fetched from a URL"),
  "volume-plugin-dir": ignoredFlag("FlexVolume is not supported"),
  "volume-stats-agg-period": ignoredFlag("volume usage is measured on demand"),
};

export const kubeletConfig: ConfigKind = {
  kind: "KubeletConfiguration",
  apiVersion: "kubelet.config.k8s.io/v1beta1",
  allowDuplicates: true,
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
    kubeAPIBurst: "kube-api-burst",
    "logging.flushFrequency": "log-flush-frequency",
    "logging.verbosity": "v",
  },
};
