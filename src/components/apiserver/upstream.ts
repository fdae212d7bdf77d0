// kube-apiserver's flags that kubun does not implement.
import {
  forFlags,
  ignoredBoolean,
  ignoredFlag,
  rejectedFlag,
  securityRelevant,
  type UnusedFlags,
} from "../model/unused-flags.ts";
import { unusedCommonFlags, unusedEmulationFlags, unusedServingFlags } from "../model/upstream.ts";

const AUDIT_WEBHOOK = "batches are sent to the webhook one at a time, without a rate limit";
const AUDIT_FILE = "each event is written immediately, not in a batch";
const WATCH_CACHE = "the watch cache is always enabled for every resource";

export const unusedApiserverFlags: UnusedFlags = {
  ...unusedCommonFlags,
  ...unusedEmulationFlags,
  ...unusedServingFlags,
  "aggregator-reject-forwarding-redirect": ignoredBoolean(
    "redirects from aggregated API servers are never forwarded",
    "true",
  ),
  "enable-aggregator-routing": ignoredBoolean(
    "aggregated API servers are always reached at their endpoints",
    "true",
  ),
  "admission-control": rejectedFlag("use --enable-admission-plugins"),
  "apiserver-count": ignoredFlag("--endpoint-reconciler-type=lease counts the running API servers"),
  "audit-log-batch-throttle-enable": ignoredBoolean(AUDIT_FILE, "false"),
  "audit-webhook-batch-throttle-enable": ignoredBoolean(AUDIT_WEBHOOK, "false"),
  ...forFlags(
    "audit-log-batch-buffer-size audit-log-batch-max-size audit-log-batch-max-wait audit-log-batch-throttle-burst " +
      "audit-log-batch-throttle-qps audit-log-truncate-max-batch-size",
    ignoredFlag(AUDIT_FILE),
  ),
  "audit-log-version": rejectedFlag("events are always audit.k8s.io/v1", "audit.k8s.io/v1"),
  ...forFlags(
    "audit-webhook-batch-throttle-burst audit-webhook-batch-throttle-qps",
    ignoredFlag(AUDIT_WEBHOOK),
  ),
  "audit-webhook-version": rejectedFlag("events are always audit.k8s.io/v1", "audit.k8s.io/v1"),
  "authorization-policy-file": rejectedFlag("ABAC is not supported; use Roles and ClusterRoles"),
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
  "delete-collection-workers": ignoredFlag("the objects of a collection are deleted concurrently"),
  "disable-http2-serving": securityRelevant(
    ignoredBoolean("kubun's own components and its gRPC API need HTTP/2", "false"),
  ),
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
  "enable-garbage-collector": ignoredBoolean(
    "dependents are deleted by the controller manager",
    "true",
  ),
  "enable-logs-handler": ignoredBoolean("the machine's logs are not served", "false"),
  "external-hostname": ignoredFlag("discovery documents name --advertise-address"),
  "identity-lease-duration-seconds": ignoredFlag("an API server's Lease lasts for an hour", "3600"),
  "identity-lease-renew-interval-seconds": ignoredFlag(
    "an API server renews its Lease every 10 s",
    "10",
  ),
  "kubelet-preferred-address-types": ignoredFlag(
    "the order is InternalIP, Hostname, InternalDNS, ExternalIP, ExternalDNS",
    "InternalIP,ExternalIP,Hostname",
    "InternalIP",
  ),
  "kubelet-timeout": ignoredFlag(
    "a request to a kubelet lasts as long as the request that caused it",
    "5s",
  ),
  "kubernetes-service-node-port": rejectedFlag("the kubernetes Service has no node port", "0"),
  "livez-grace-period": ignoredFlag("/livez reports only failures that need a restart", "0s", "0"),
  "max-connection-bytes-per-sec": securityRelevant(
    ignoredFlag("the bandwidth of connections is not limited", "0"),
  ),
  "service-account-lookup": ignoredBoolean(
    "a token always becomes invalid when its service account is deleted",
    "true",
  ),
  "shutdown-send-retry-after": ignoredBoolean(
    "requests that arrive during shutdown are served",
    "false",
  ),
  "shutdown-watch-termination-grace-period": ignoredFlag(
    "watches are closed when the server shuts down",
    "0s",
    "0",
  ),
  "storage-compression-config": rejectedFlag("objects are stored uncompressed"),
  "storage-initialization-timeout": ignoredFlag(
    "the server waits one minute for etcd",
    "1m0s",
    "1m",
  ),
  "tracing-config-file": rejectedFlag("requests are not traced"),
};
