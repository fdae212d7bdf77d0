// Flags that several of Kubernetes' components have, and that have nothing to do here.
import { each, refuses, toggles, tunes, type UnusedFlags } from "../model/unused-flags.ts";

const KLOG = "logs are in klog's text format and are not buffered";
const METRICS = "all metrics are shown, with all of their labels";
const NO_PROFILES = "there is no Go runtime to profile";
const BORINGSSL = "BoringSSL's defaults are used, which include no weak ones";
const OPEN = "only /healthz, /livez, /readyz and /metrics are served on that port, without authentication";
const NO_LIMIT = "requests to the API server are not throttled";

export const common: UnusedFlags = {
  ...each("logging-format log-flush-frequency log-text-info-buffer-size log-json-info-buffer-size", tunes(KLOG, "text")),
  ...each("log-text-split-stream log-json-split-stream", toggles(KLOG, "false")),
  vmodule: tunes("-v applies to the whole process"),
  ...each("show-hidden-metrics-for-version allow-metric-labels allow-metric-labels-manifest disabled-metrics", tunes(METRICS)),
  ...each("profiling contention-profiling", toggles(NO_PROFILES, "false")),
};

/** Of those whose versions can be emulated. */
export const versioned: UnusedFlags = { "min-compatibility-version": tunes("it is always the version before --kubernetes-version") };

/** Of those that serve HTTPS by the same library. */
export const serving: UnusedFlags = {
  ...each("tls-cipher-suites tls-curve-preferences", tunes(BORINGSSL)),
  "tls-min-version": refuses("TLS 1.2 and 1.3 are served", "VersionTLS10", "VersionTLS11", "VersionTLS12"),
  "tls-sni-cert-key": refuses("SNI is not supported: use one certificate with all names"),
  ...each("permit-address-sharing permit-port-sharing", toggles("port sharing is not supported", "false")),
  "disable-http2-serving": toggles("clients that request HTTP/1.1 get it", "false"),
  "debug-socket-path": tunes(NO_PROFILES),
};

/** Of those that ask the apiserver who may see their pages. */
export const delegated: UnusedFlags = {
  ...each(
    "authentication-kubeconfig authentication-token-webhook-cache-ttl authorization-always-allow-paths authorization-kubeconfig " +
      "authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl client-ca-file " +
      "requestheader-allowed-names requestheader-client-ca-file requestheader-extra-headers-prefix requestheader-group-headers " +
      "requestheader-uid-headers requestheader-username-headers",
    tunes(OPEN),
  ),
  ...each("authentication-skip-lookup authentication-tolerate-lookup-failure", toggles(OPEN, "true", "false")),
  "http2-max-streams-per-connection": tunes(OPEN, "0"),
};

/** Of the apiserver's clients. */
export const client: UnusedFlags = {
  ...each("kube-api-burst kube-api-qps", tunes(NO_LIMIT)),
  "kube-api-content-type": tunes("requests are in JSON", "application/json"),
};

export const leader: UnusedFlags = { "leader-elect-resource-lock": refuses("leader election always uses a Lease", "leases") };
