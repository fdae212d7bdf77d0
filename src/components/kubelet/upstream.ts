// The kubelet's flags that kubun does not implement.
import { kubeletOptions } from "../../kubelet/settings.ts";
import type { ConfigKind } from "../model/component-config.ts";
import { loggingFields } from "../model/process-flags.ts";
import {
  forFlags,
  ignoredBoolean,
  ignoredFlag,
  rejectedIfTrue,
  type UnusedFlags,
} from "../model/unused-flags.ts";
import { unusedClientFlags, unusedCommonFlags } from "../model/upstream.ts";

const NO_CADVISOR = "there is no cAdvisor";

export const unusedKubeletFlags: UnusedFlags = {
  ...forFlags(
    "application-metrics-count-limit container-hints containerd containerd-namespace " +
      "event-storage-age-limit event-storage-event-limit global-housekeeping-interval housekeeping-interval " +
      "storage-driver-buffer-duration storage-driver-db storage-driver-host storage-driver-password storage-driver-table storage-driver-user",
    ignoredFlag(NO_CADVISOR),
  ),
  ...forFlags(
    "enable-load-reader log-cadvisor-usage storage-driver-secure",
    ignoredBoolean(NO_CADVISOR, "false"),
  ),
  ...unusedCommonFlags,
  ...unusedClientFlags,
  "cgroups-per-qos": ignoredBoolean("pods always have cgroups per QoS class", "true"),
  "cloud-config": ignoredFlag("there are no built-in cloud providers"),
  "enable-controller-attach-detach": ignoredBoolean(
    "the kubelet does not attach volumes itself",
    "true",
  ),
  "experimental-mounter-path": ignoredFlag("volumes are mounted with system calls"),
  "hairpin-mode": ignoredFlag(
    "hairpin traffic is configured by the CNI plugin",
    "promiscuous-bridge",
    "hairpin-veth",
    "none",
  ),
  "maximum-dead-containers": ignoredFlag(
    "there is no limit for the node; use --maximum-dead-containers-per-container",
    "-1",
  ),
  "pod-infra-container-image": ignoredFlag("the container runtime chooses the sandbox image"),
  "read-only-port": ignoredFlag(
    "the port stays closed, because it would show all pods to anyone; use --port with credentials",
    "0",
  ),
  runonce: rejectedIfTrue("the kubelet always keeps running"),
  "system-cgroups": ignoredFlag("the kubelet moves no other process; use the service manager"),
  "topology-manager-policy-options": ignoredFlag(
    "the first of the smallest sets of NUMA nodes is used, with at most eight nodes",
  ),
  "volume-plugin-dir": ignoredFlag("FlexVolume is not supported"),
};

type Config = Readonly<Record<string, unknown>>;

const isEmpty = (value: unknown): boolean =>
  typeof value === "object" && value !== null && Object.keys(value).length === 0;

/** Spells out the fields that upstream derives from others, and those whose empty value is not unset. */
function withImpliedFields(config: Config): Config {
  const implied: Record<string, unknown> = {};
  const { evictionHard, nodeStatusReportFrequency: report, staticPodURLHeader: headers } = config;
  if (config.mergeDefaultEvictionSettings === true)
    implied.evictionHard = { ...kubeletOptions.evictionHard.fallback, ...(evictionHard as object) };
  else if (isEmpty(evictionHard)) implied.evictionHard = { "memory.available": "0%" };
  if (isEmpty(config.enforceNodeAllocatable)) implied.enforceNodeAllocatable = ["none"];
  // An empty string would count as unset, and this list becomes an empty flag.
  if (config.resolvConf === "") implied.resolvConf = [""];
  if ((!report || report === "0s") && config.nodeStatusUpdateFrequency)
    implied.nodeStatusReportFrequency = config.nodeStatusUpdateFrequency;
  if (headers)
    implied.staticPodURLHeader = Object.entries(headers).flatMap(([name, values]) =>
      [values].flat().map((value) => `${name}:${value}`),
    );
  return { ...config, ...implied };
}

export const kubeletConfig: ConfigKind = {
  kind: "KubeletConfiguration",
  apiVersion: "kubelet.config.k8s.io/v1beta1",
  allowDuplicates: true,
  dropIns: true,
  withImpliedFields,
  // The last two have no effect upstream.
  fieldsWithoutFlag: ["mergeDefaultEvictionSettings", "iptablesMasqueradeBit", "iptablesDropBit"],
  flags: {
    "authentication.anonymous.enabled": "anonymous-auth",
    "authentication.webhook.enabled": "authentication-token-webhook",
    "authentication.webhook.cacheTTL": "authentication-token-webhook-cache-ttl",
    "authentication.x509.clientCAFile": "client-ca-file",
    "authorization.webhook.cacheAuthorizedTTL": "authorization-webhook-cache-authorized-ttl",
    "authorization.webhook.cacheUnauthorizedTTL": "authorization-webhook-cache-unauthorized-ttl",
    serverTLSBootstrap: "rotate-server-certificates",
    "memorySwap.swapBehavior": "memory-swap-behavior",
    cgroupsPerQOS: "cgroups-per-qos",
    "crashLoopBackOff.maxContainerRestartPeriod": "max-container-restart-period",
    "userNamespaces.idsPerPod": "ids-per-pod",
    runOnce: "runonce",
    failCgroupV1: "fail-cgroupv1",
    makeIPTablesUtilChains: "make-iptables-util-chains",
    enableContentionProfiling: "contention-profiling",
    contentType: "kube-api-content-type",
    kubeAPIQPS: "kube-api-qps",
    kubeAPIBurst: "kube-api-burst",
    ...loggingFields,
  },
};
