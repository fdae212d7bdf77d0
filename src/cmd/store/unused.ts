// etcd's flags that kubun does not implement.
import { refuses, refusesOn, restricts, toggles, tunes, type UnusedFlags } from "../../cluster/components/model/unused-flags.ts";

const NO_BBOLT = "data is kept in memory and in the WAL, not in bbolt";
const RELEASED = "files that a newer snapshot covers are removed immediately";
const NO_DISCOVERY = "discovery is not supported; list the members with --initial-cluster";
const NO_V2 = "there is no v2 API";
const NO_TRACING = "requests are not traced";
const SLICES = "compaction runs in small batches between requests";
const LEASES = "lease TTLs restart under a new leader";
const OWN_FORMAT = "logs are in klog's format";

const tracing = ["", "experimental-"].flatMap((prefix) => [
  [`${prefix}enable-distributed-tracing`, toggles(NO_TRACING, "false")] as const,
  ...["address", "service-name", "instance-id", "sampling-rate"].map(
    (name) => [`${prefix}distributed-tracing-${name}`, tunes(NO_TRACING)] as const,
  ),
]);

export const unused: UnusedFlags = {
  "initial-election-tick-advance": toggles("a single member becomes leader immediately", "true"),
  "max-snapshots": tunes(RELEASED),
  "max-wals": tunes(RELEASED),
  "backend-batch-interval": tunes(NO_BBOLT),
  "backend-batch-limit": tunes(NO_BBOLT),
  "backend-bbolt-freelist-type": tunes(NO_BBOLT),
  "experimental-backend-bbolt-freelist-type": tunes(NO_BBOLT),
  "socket-reuse-port": toggles("port sharing is not supported", "false"),
  "socket-reuse-address": toggles("listeners have SO_REUSEADDR", "true"),
  "raft-read-timeout": tunes("--election-timeout sets when an idle connection is closed"),
  "raft-write-timeout": tunes("--election-timeout sets when an idle connection is closed"),
  discovery: refuses(NO_DISCOVERY),
  "discovery-fallback": tunes(NO_DISCOVERY, "exit", "proxy"),
  "discovery-proxy": refuses(NO_DISCOVERY),
  "discovery-srv": refuses(NO_DISCOVERY),
  "discovery-srv-name": refuses(NO_DISCOVERY),
  "discovery-endpoints": refuses(NO_DISCOVERY),
  "discovery-token": refuses(NO_DISCOVERY),
  "pre-vote": toggles("pre-vote is always enabled", "true"),
  "enable-v2": refusesOn(NO_V2),
  "experimental-enable-v2v3": refuses(NO_V2),
  "v2-deprecation": tunes(NO_V2, "not-yet", "write-only", "write-only-drop-data", "gone"),
  "client-cert-file": tunes("the member makes no connections to itself"),
  "client-key-file": tunes("the member makes no connections to itself"),
  "client-crl-file": refuses("certificate revocation lists are not supported"),
  "peer-crl-file": refuses("certificate revocation lists are not supported"),
  "client-cert-allowed-hostname": refuses("client certificates are verified only against --trusted-ca-file"),
  "host-whitelist": refuses("the Host header is not checked; listen on addresses that browsers cannot reach", "*"),
  "enable-pprof": toggles("there is no Go runtime to profile", "false"),
  logger: tunes(OWN_FORMAT),
  "log-format": tunes(OWN_FORMAT),
  "log-package-levels": tunes("--log-level applies to the whole process", ""),
  "enable-log-rotation": toggles("files are appended to; rotate them with copytruncate", "false"),
  "log-rotation-config-json": tunes("files are appended to; rotate them with copytruncate"),
  "disable-log-sampling": toggles("logs are not sampled", "true"),
  proxy: refuses("proxy mode is not supported", "off"),
  "proxy-failure-wait": tunes("proxy mode is not supported"),
  "proxy-refresh-interval": tunes("proxy mode is not supported"),
  "proxy-dial-timeout": tunes("proxy mode is not supported"),
  "proxy-write-timeout": tunes("proxy mode is not supported"),
  "proxy-read-timeout": tunes("proxy mode is not supported"),
  "compact-hash-check-time": tunes("--corrupt-check-time compares all of the data"),
  "experimental-compact-hash-check-enabled": toggles("--corrupt-check-time compares all of the data", "false"),
  "experimental-compact-hash-check-time": tunes("--corrupt-check-time compares all of the data"),
  "experimental-enable-lease-checkpoint": restricts(toggles(LEASES, "false")),
  "experimental-enable-lease-checkpoint-persist": restricts(toggles(LEASES, "false")),
  "compaction-batch-limit": tunes(SLICES),
  "compaction-sleep-interval": tunes(SLICES),
  "experimental-compaction-batch-limit": tunes(SLICES),
  "experimental-compaction-sleep-interval": tunes(SLICES),
  "warning-unary-request-duration": tunes("slow requests are not logged individually"),
  "experimental-warning-unary-request-duration": tunes("slow requests are not logged individually"),
  "downgrade-check-time": tunes("downgrades are not automatic"),
  "experimental-downgrade-check-time": tunes("downgrades are not automatic"),
  "memory-mlock": toggles("memory is not locked", "false"),
  "experimental-memory-mlock": toggles("memory is not locked", "false"),
  "experimental-txn-mode-write-with-shared-buffer": toggles(NO_BBOLT, "true"),
  "bootstrap-defrag-threshold-megabytes": tunes(NO_BBOLT, "0"),
  "experimental-bootstrap-defrag-threshold-megabytes": tunes(NO_BBOLT, "0"),
  "experimental-stop-grpc-service-on-defrag": toggles("requests are served during defragmentation", "false"),
  ...Object.fromEntries(tracing),
};

/** The gates of etcd 3.6 other than InitialCorruptCheck. */
export const unusedGates: UnusedFlags = {
  AllAlpha: toggles("name each gate instead", "false"),
  AllBeta: toggles("name each gate instead", "false"),
  CompactHashCheck: unused["experimental-compact-hash-check-enabled"]!,
  LeaseCheckpoint: unused["experimental-enable-lease-checkpoint"]!,
  LeaseCheckpointPersist: unused["experimental-enable-lease-checkpoint-persist"]!,
  SetMemberLocalAddr: toggles("the kernel chooses the source address of connections to peers", "false"),
  StopGRPCServiceOnDefrag: unused["experimental-stop-grpc-service-on-defrag"]!,
  TxnModeWriteWithSharedBuffer: unused["experimental-txn-mode-write-with-shared-buffer"]!,
};
