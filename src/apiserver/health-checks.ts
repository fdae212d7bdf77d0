import type { Check, HealthChecks } from "./http/health.ts";
import type { CompleteOptions } from "./options.ts";
import type { Storages } from "./storage/storages.ts";

/** Upstream's names for the work that this server does while it starts. */
const startSteps = [
  "autoregister-completion",
  ...[
    "apiservice-discovery-controller apiservice-openapi-controller apiservice-openapiv3-controller",
    "apiservice-registration-controller apiservice-status-local-available-controller",
    "apiservice-status-remote-available-controller bootstrap-controller crd-informer-synced",
    "generic-apiserver-start-informers kube-apiserver-autoregistration",
    "priority-and-fairness-config-producer rbac/bootstrap-roles",
    "scheduling/bootstrap-system-priority-classes start-apiextensions-controllers",
    "start-apiextensions-informers start-cluster-authentication-info-controller",
    "start-kube-aggregator-informers start-service-ip-repair-controllers start-system-namespaces-controller",
  ].flatMap((line) => line.split(" ").map((name) => `poststarthook/${name}`)),
];

export function healthChecks(
  options: CompleteOptions,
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
  return {
    started: new Map(startSteps.map((name) => [name, started])),
    live,
    healthy,
    ready: new Map<string, Check>([
      ...healthy,
      ["etcd-readiness", () => main!.checkReadiness(readycheckTimeout)],
      ...others.map((s, i): [string, Check] => [
        `etcd-override-readiness-${i}`,
        () => s.checkReadiness(readycheckTimeout),
      ]),
      ["informer-sync", informers],
      ["shutdown", notReady],
    ]),
  };
}
