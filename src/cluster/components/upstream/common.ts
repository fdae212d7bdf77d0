// Flags that several Kubernetes components share and kubun does not implement.
import { each, refuses, toggles, tunes, type UnusedFlags } from "../model/unused-flags.ts";

const NO_PROFILES = "there is no Go runtime to profile";
const NO_LIMIT = "requests to the API server are not throttled";

export const common: UnusedFlags = {
  "logging-format": tunes("logs are always in klog's text format", "text"),
  ...each("log-flush-frequency log-text-info-buffer-size log-json-info-buffer-size", tunes("logs are not buffered")),
  ...each("log-text-split-stream log-json-split-stream", toggles("all log levels go to one stream", "false")),
  vmodule: tunes("-v applies to the whole process"),
  "show-hidden-metrics-for-version": tunes("no metric is hidden"),
  ...each("allow-metric-labels allow-metric-labels-manifest", tunes("metrics keep all of their label values; relabel them in the scraper")),
  "disabled-metrics": tunes("all metrics are served; drop them in the scraper"),
  ...each("profiling contention-profiling", toggles(NO_PROFILES, "false")),
};

/** For components with version emulation. */
export const versioned: UnusedFlags = { "min-compatibility-version": tunes("it is always the version before --kubernetes-version") };

/** Secure serving flags. */
export const serving: UnusedFlags = {
  "tls-sni-cert-key": refuses("SNI is not supported: use one certificate with all names"),
  "permit-address-sharing": toggles("listeners always have SO_REUSEADDR", "true"),
  "permit-port-sharing": toggles("listeners never have SO_REUSEPORT", "false"),
  "debug-socket-path": tunes(NO_PROFILES),
};

/** Delegated authentication flags. */
export const delegated: UnusedFlags = {
  "authentication-token-webhook-cache-ttl": tunes("tokens are not cached: the API server reviews each request's", "0s", "0"),
  "authentication-skip-lookup": toggles("CAs are never read from the ConfigMap extension-apiserver-authentication", "true"),
  "authentication-tolerate-lookup-failure": toggles("there is no lookup of CAs that could fail", "true"),
  ...each(
    "requestheader-allowed-names requestheader-client-ca-file requestheader-extra-headers-prefix requestheader-group-headers " +
      "requestheader-uid-headers requestheader-username-headers",
    tunes("this port never takes a user from a proxy's headers"),
  ),
};

/** API client flags. */
export const client: UnusedFlags = {
  ...each("kube-api-burst kube-api-qps", tunes(NO_LIMIT)),
  "kube-api-content-type": tunes("requests are in JSON", "application/json"),
};

export const leader: UnusedFlags = { "leader-elect-resource-lock": refuses("leader election always uses a Lease", "leases") };
