// Flags that several Kubernetes components share and kubun does not implement.
import {
  forFlags,
  ignoredBoolean,
  ignoredFlag,
  rejectedFlag,
  type UnusedFlags,
} from "./unused-flags.ts";

const NO_PROFILES = "there is no Go runtime to profile";

export const unusedCommonFlags: UnusedFlags = {
  "logging-format": ignoredFlag("logs are always in klog's text format", "text"),
  ...forFlags(
    "log-flush-frequency log-text-info-buffer-size log-json-info-buffer-size",
    ignoredFlag("logs are not buffered"),
  ),
  ...forFlags(
    "log-text-split-stream log-json-split-stream",
    ignoredBoolean("all log levels go to one stream", "false"),
  ),
  vmodule: ignoredFlag("-v applies to the whole process"),
  "show-hidden-metrics-for-version": ignoredFlag("no metric is hidden"),
  ...forFlags(
    "allow-metric-labels allow-metric-labels-manifest",
    ignoredFlag("metrics keep all of their label values; relabel them in the scraper"),
  ),
  "disabled-metrics": ignoredFlag("all metrics are served; drop them in the scraper"),
  ...forFlags("profiling contention-profiling", ignoredBoolean(NO_PROFILES, "false")),
};

/** For components with version emulation. */
export const unusedEmulationFlags: UnusedFlags = {
  "min-compatibility-version": ignoredFlag("it is always the version before --kubernetes-version"),
};

/** Secure serving flags. */
export const unusedServingFlags: UnusedFlags = {
  "tls-sni-cert-key": rejectedFlag("SNI is not supported: use one certificate with all names"),
  "permit-address-sharing": ignoredBoolean("listeners always have SO_REUSEADDR", "true"),
  "permit-port-sharing": ignoredBoolean("listeners never have SO_REUSEPORT", "false"),
  "debug-socket-path": ignoredFlag(NO_PROFILES),
};

/** Delegated authentication flags. */
export const unusedDelegatedAuthFlags: UnusedFlags = {
  "authentication-token-webhook-cache-ttl": ignoredFlag(
    "tokens are not cached: the API server reviews each request's",
    "0s",
    "0",
  ),
  "authentication-skip-lookup": ignoredBoolean(
    "CAs are never read from the ConfigMap extension-apiserver-authentication",
    "true",
  ),
  "authentication-tolerate-lookup-failure": ignoredBoolean(
    "there is no lookup of CAs that could fail",
    "true",
  ),
  ...forFlags(
    "requestheader-allowed-names requestheader-client-ca-file requestheader-extra-headers-prefix requestheader-group-headers " +
      "requestheader-uid-headers requestheader-username-headers",
    ignoredFlag("this port never takes a user from a proxy's headers"),
  ),
};

/** API client flags. */
export const unusedClientFlags: UnusedFlags = {
  "kube-api-content-type": ignoredFlag("requests are in JSON", "application/json"),
};

export const unusedLeaderElectionFlags: UnusedFlags = {
  "leader-elect-resource-lock": rejectedFlag("leader election always uses a Lease", "leases"),
};
