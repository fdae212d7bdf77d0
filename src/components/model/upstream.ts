// Flags that several Kubernetes components share and kubun does not implement.
import { forFlags, ignoredBoolean, ignoredFlag, type UnusedFlags } from "./unused-flags.ts";

const NO_PROFILES = "there is no Go runtime to profile";

export const unusedCommonFlags: UnusedFlags = {
  ...forFlags(
    "log-flush-frequency log-text-info-buffer-size log-json-info-buffer-size",
    ignoredFlag("logs are not buffered"),
  ),
  "show-hidden-metrics-for-version": ignoredFlag("no metric is hidden"),
  ...forFlags("profiling contention-profiling", ignoredBoolean(NO_PROFILES, "false")),
};

/** For components with version emulation. */
export const unusedEmulationFlags: UnusedFlags = {
  "min-compatibility-version": ignoredFlag("it is always the version before --kubernetes-version"),
};

/** Secure serving flags. */
export const unusedServingFlags: UnusedFlags = {
  "permit-address-sharing": ignoredBoolean("listeners always have SO_REUSEADDR", "true"),
  "debug-socket-path": ignoredFlag(NO_PROFILES),
};

/** API client flags. */
export const unusedClientFlags: UnusedFlags = {
  "kube-api-content-type": ignoredFlag("requests are in JSON", "application/json"),
};
