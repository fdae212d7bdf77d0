import type { FeatureGates } from "../api/features/gates.ts";
import type { Check, HealthChecks } from "./http/health.ts";
import type { CompleteOptions } from "./options.ts";
import type { Storages } from "./storage/storages.ts";

const hooks = (...lines: string[]): string[] =>
  lines.flatMap((line) => line.split(" ").map((name) => `poststarthook/${name}`));

/** Upstream's names for the work that this server does while it starts, in its order. */
const startSteps = (gates: FeatureGates): string[] => [
  ...hooks(
    "start-apiserver-admission-initializer generic-apiserver-start-informers",
    "priority-and-fairness-config-consumer priority-and-fairness-filter",
    "storage-object-count-tracker-hook start-apiextensions-informers",
    "start-apiextensions-controllers crd-informer-synced start-system-namespaces-controller",
    "start-cluster-authentication-info-controller start-kube-apiserver-identity-lease-controller",
    "start-kube-apiserver-identity-lease-garbage-collector",
  ),
  ...(gates.enabled("WatchCacheInitializationPostStartHook") ? hooks("storage-readiness") : []),
  ...hooks(
    "start-legacy-token-tracking-controller start-service-ip-repair-controllers rbac/bootstrap-roles",
    "scheduling/bootstrap-system-priority-classes priority-and-fairness-config-producer",
    "bootstrap-controller start-kubernetes-service-cidr-controller start-kube-aggregator-informers",
    "apiservice-status-local-available-controller apiservice-status-remote-available-controller",
    "apiservice-registration-controller apiservice-discovery-controller",
    "kube-apiserver-autoregistration",
  ),
  "autoregister-completion",
  ...hooks("apiservice-openapi-controller apiservice-openapiv3-controller"),
];

export function healthChecks(
  options: CompleteOptions,
  gates: FeatureGates,
  storages: Storages,
  notReady: () => string | undefined,
  hasStarted: () => boolean,
): HealthChecks {
  const ping = () => undefined;
  const { healthcheckTimeout, readycheckTimeout, encryption } = options;
  const [main, ...others] = storages.all;
  const informers = () => (storages.ready ? undefined : "the watch cache is loading");
  const live = new Map<string, Check>([
    ["ping", ping],
    ["log", ping],
    ["etcd", () => main!.checkHealth(healthcheckTimeout)],
    ...others.map((s, i): [string, Check] => [
      `etcd-override-${i}`,
      () => s.checkHealth(healthcheckTimeout),
    ]),
  ]);
  // This check is not in /livez, because restarting the API server does not bring a plugin back.
  const healthy = new Map<string, Check>(live);
  if (encryption) healthy.set("kms-providers", () => encryption.healthError());
  const started: Check = () => (hasStarted() ? undefined : "not finished");
  const steps = (check: Check): [string, Check][] => startSteps(gates).map((name) => [name, check]);
  // Probes can name this check. It cannot fail, because the server calls itself without TLS.
  const loopback: [string, Check][] = gates.has("LoopbackCertificateCheck")
    ? [["loopback-serving-certificate", ping]]
    : [];
  return {
    // As within upstream's --livez-grace-period: a restart would not shorten a slow start.
    live: new Map([...live, ...loopback, ...steps(ping)]),
    healthy: new Map([...healthy, ...loopback, ...steps(started)]),
    ready: new Map<string, Check>([
      ...healthy,
      ["etcd-readiness", () => main!.checkReadiness(readycheckTimeout)],
      ...others.map((s, i): [string, Check] => [
        `etcd-override-readiness-${i}`,
        () => s.checkReadiness(readycheckTimeout),
      ]),
      ["informer-sync", informers],
      ...steps(started),
      ["shutdown", notReady],
    ]),
  };
}
