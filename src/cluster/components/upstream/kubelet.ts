// kubelet's flags that have nothing to do here.
import type { ConfigKind } from "../model/component-config.ts";
import { each, refuses, refusesOn, toggles, tunes, type UnusedFlags } from "../model/unused-flags.ts";
import { client, common } from "./common.ts";

const NO_CADVISOR = "there is no cAdvisor";
const NO_CGROUPS = "limits are enforced only on pods: limit other processes where they are started";
const RUNTIME = "the container runtime does this";
const NO_CLOUD = "there are no cloud providers";
const REVIEWS = "requests to the kubelet API are always checked with the API server";
const OLD_CONTAINERS = "the last container of each name is kept, which is upstream's default";
const AT_ONCE = "changes are detected as they happen";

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
  "anonymous-auth": toggles("anonymous requests are always rejected", "false"),
  "authentication-token-webhook": toggles(REVIEWS, "true"),
  "authorization-mode": refuses(REVIEWS, "Webhook"),
  ...each(
    "authentication-token-webhook-cache-ttl authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl",
    tunes(REVIEWS),
  ),
  "cgroups-per-qos": toggles("pods always have cgroups per QoS class", "true"),
  ...each("cloud-config cloud-provider", refuses(NO_CLOUD, "external")),
  "provider-id": tunes(NO_CLOUD),
  "topology-manager-policy-options": tunes("the first of the smallest sets of NUMA nodes is used, with at most eight nodes"),
  "cpu-cfs-quota": toggles("CPU limits are always enforced", "true"),
  "enable-controller-attach-detach": toggles("the kubelet does not attach volumes itself", "true", "false"),
  "enable-debugging-handlers": toggles("logs and exec are always served", "true"),
  "enable-server": toggles("the kubelet API is always served", "true"),
  ...each("event-burst event-qps", tunes("events are not rate limited")),
  "experimental-allocatable-ignore-eviction": toggles("hard eviction thresholds are always subtracted from allocatable", "false"),
  "kernel-memcg-notification": toggles("the node status is checked every ten seconds", "false"),
  ...each("kube-reserved-cgroup system-reserved-cgroup", refuses(NO_CGROUPS)),
  "qos-reserved": refuses("requested memory is not reserved per QoS class"),
  "experimental-mounter-path": tunes("volumes are mounted with system calls"),
  "fail-cgroupv1": toggles("both cgroup v1 and v2 are supported", "false"),
  "hairpin-mode": tunes("hairpin traffic is configured by the CNI plugin"),
  "image-service-endpoint": refuses("images are pulled by the runtime of --container-runtime-endpoint"),
  "pod-infra-container-image": tunes(RUNTIME),
  "runtime-cgroups": tunes("set it where the process is started"),
  ...each("kubelet-cgroups system-cgroups oom-score-adj max-open-files", tunes("set it where the process is started")),
  ...each("lock-file", refuses("a socket in --root-dir prevents a second kubelet")),
  "exit-on-lock-contention": toggles("there is no lock file", "false"),
  "make-iptables-util-chains": toggles("the kubelet writes no iptables rules", "true", "false"),
  ...each("manifest-url manifest-url-header", refuses("static pods come from --pod-manifest-path")),
  ...each("maximum-dead-containers maximum-dead-containers-per-container minimum-container-ttl-duration", tunes(OLD_CONTAINERS)),
  "node-status-max-images": tunes("a node reports its 50 largest images", "50"),
  "node-status-update-frequency": tunes("a node renews its Lease every ten seconds", "10s"),
  "pods-per-core": refuses("--max-pods applies to the whole node", "0"),
  "protect-kernel-defaults": toggles("kernel settings are left unchanged", "true", "false"),
  "read-only-port": refuses("only /healthz is served without credentials", "0"),
  "register-schedulable": toggles("cordon the node, or use --register-with-taints", "true"),
  ...each("registry-burst registry-qps", tunes("pulls are not throttled")),
  runonce: refusesOn("the kubelet always keeps running"),
  "runtime-request-timeout": tunes("runtime requests time out after two minutes", "2m0s", "2m"),
  "serialize-image-pulls": toggles("images are pulled in parallel", "false"),
  "streaming-connection-idle-timeout": tunes("a stream may be idle for four hours", "4h0m0s", "4h"),
  ...each("file-check-frequency http-check-frequency sync-frequency", tunes(AT_ONCE)),
  ...each("tls-cipher-suites", tunes("BoringSSL's defaults are used, which include no weak ones")),
  "tls-min-version": refuses("TLS 1.2 and 1.3 are served", "VersionTLS10", "VersionTLS11", "VersionTLS12"),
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
