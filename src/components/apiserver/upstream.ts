// kube-apiserver's flags that kubun does not implement.
import {
  forFlags,
  ignoredBoolean,
  ignoredFlag,
  rejectedFlag,
  rejectedIfTrue,
  type UnusedFlags,
} from "../model/unused-flags.ts";
import { unusedCommonFlags, unusedEmulationFlags, unusedServingFlags } from "../model/upstream.ts";

const AUDIT_FILE = "each event is written immediately, not in a batch";
const WATCH_CACHE = "the watch cache is always enabled for every resource";

export const unusedApiserverFlags: UnusedFlags = {
  ...unusedCommonFlags,
  ...unusedEmulationFlags,
  ...unusedServingFlags,
  "apiserver-count": ignoredFlag("the running API servers are counted by their leases"),
  "audit-log-batch-throttle-enable": ignoredBoolean(AUDIT_FILE, "false"),
  ...forFlags(
    "audit-log-batch-buffer-size audit-log-batch-max-size audit-log-batch-max-wait audit-log-batch-throttle-burst " +
      "audit-log-batch-throttle-qps audit-log-truncate-max-batch-size",
    ignoredFlag(AUDIT_FILE),
  ),
  ...forFlags(
    "coordinated-leadership-lease-duration coordinated-leadership-renew-deadline coordinated-leadership-retry-period",
    ignoredFlag("coordinated leader election is not supported"),
  ),
  "default-watch-cache-size": ignoredFlag("the watch cache sizes itself by the rate of changes"),
  "watch-cache-max-events": ignoredFlag(
    "the watch cache keeps up to 50,000 changes of a resource",
    "0",
  ),
  "watch-cache-sizes": ignoredFlag(WATCH_CACHE),
  "watch-cache": ignoredBoolean(WATCH_CACHE, "true"),
  "disable-pod-subresources": rejectedFlag("deny them with RBAC or a ValidatingAdmissionPolicy"),
  "egress-selector-config-file": rejectedFlag("nodes, pods and etcd are reached directly"),
  "emulation-forward-compatible": ignoredBoolean(
    "only the APIs of --kubernetes-version are served",
    "false",
  ),
  "runtime-config-emulation-forward-compatible": ignoredBoolean(
    "only the APIs of --kubernetes-version are served",
    "false",
  ),
  "enable-endpoint-load-metrics": ignoredBoolean("responses have no ORCA load reports", "false"),
  "enable-logs-handler": ignoredBoolean("the machine's logs are not served", "false"),
  "kubelet-timeout": ignoredFlag(
    "a request to a kubelet lasts as long as the request that caused it",
    "5s",
  ),
  "livez-grace-period": ignoredFlag("/livez reports only failures that need a restart", "0s", "0"),
  "max-connection-bytes-per-sec": rejectedFlag("the bandwidth of connections is not limited", "0"),
  "storage-compression-config": rejectedFlag("objects are stored uncompressed"),
  "storage-initialization-timeout": ignoredFlag(
    "the server waits one minute for etcd",
    "1m0s",
    "1m",
  ),
  "tracing-config-file": rejectedFlag("requests are not traced"),
};

/** What the API server's own command implements, but a cluster of `up` or kind cannot. */
export const unusedInCluster: UnusedFlags = {
  "disable-http2-serving": rejectedIfTrue("the cluster's gRPC API needs HTTP/2"),
};
