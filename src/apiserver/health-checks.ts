import type { Check, HealthChecks } from "./http/health.ts";
import type { CompleteOptions } from "./options.ts";
import type { Storages } from "./storage/storages.ts";

export function healthChecks(
  options: CompleteOptions,
  storages: Storages,
  notReady: () => string | undefined,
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
  return {
    live,
    healthy,
    ready: new Map<string, Check>([
      ...healthy,
      ["etcd-readiness", () => main!.checkHealth(readycheckTimeout)],
      ...others.map((s, i): [string, Check] => [
        `etcd-override-readiness-${i}`,
        () => s.checkHealth(readycheckTimeout),
      ]),
      ["informer-sync", informers],
      ["shutdown", notReady],
    ]),
  };
}
