// `kubun calico kube-controllers`: calico-kube-controllers for any cluster.
import { datastoreSettings, usesEtcd } from "../../calico/datastore/settings.ts";
import type { ControllerName } from "../../calico/kube-controllers/kube-controllers.ts";
import {
  combine,
  openEtcd,
  openKubernetes,
  waitForCrds,
  whenAvailable,
} from "../../components/calico/datastore.ts";
import { healthPort } from "../../components/model/client-flags.ts";
import { clusterTransport } from "../../components/model/server-config.ts";
import { setVerbosity } from "../../platform/log.ts";
import { command, text, UsageError, verbosity } from "../model/flags.ts";
import { clientFlags } from "../model/shared-flags.ts";
import { metricsAddress, runWithHealth } from "./run-component.ts";

/**
 * Parses a comma-separated environment variable, ignoring case. Undefined if unset. Throws a
 * UsageError for an unknown value.
 */
function parseEnvChoices<T extends string>(
  variable: string,
  allowed: readonly T[],
): T[] | undefined {
  if (!process.env[variable]) return undefined;
  return process.env[variable].split(",").map((word) => {
    const found = allowed.find((value) => value.toLowerCase() === word.trim().toLowerCase());
    if (!found)
      throw new UsageError(
        `${variable}: ${JSON.stringify(word)} is not supported; use ${allowed.join(" or ")}`,
      );
    return found;
  });
}

export default command({
  name: "calico kube-controllers",
  examples: [
    [
      "kubun calico kube-controllers --kubeconfig admin.kubeconfig",
      "Run the controllers for a cluster with Calico's CRDs",
    ],
  ],
  flags: {
    ...clientFlags,
    "metrics-host": text("IP", "127.0.0.1", "IP address of /healthz and /readyz"),
    "metrics-port": healthPort(9094, "/healthz and /readyz"),
    v: verbosity,
  },
  async run(o) {
    setVerbosity(o.v);
    const { controllers, KubeControllers } = await import(
      "../../calico/kube-controllers/kube-controllers.ts"
    );
    const { controllersConfiguration, ensureExists } = await import(
      "../../calico/datastore/client/default-objects.ts"
    );
    const { Copiers, copiers } = await import("../../calico/kube-controllers/copiers.ts");
    const { etcdLeaseHolder } = await import("../../calico/kube-controllers/etcd-lease.ts");
    const settings = datastoreSettings(process.env);
    const isEtcd = usesEtcd(settings);
    const names = parseEnvChoices(
      "ENABLED_CONTROLLERS",
      Object.keys({ ...controllers, ...(isEtcd ? copiers : {}) }),
    );
    const enabled = names?.filter((name): name is ControllerName => name in controllers);
    const [autoHostEndpoints] =
      parseEnvChoices("AUTO_HOST_ENDPOINTS", ["Enabled", "Disabled"]) ?? [];
    const [sync] = parseEnvChoices("SYNC_NODE_LABELS", ["true", "t", "1", "false", "f", "0"]) ?? [];
    const syncNodeLabels = sync === undefined ? undefined : /^[t1]/.test(sync);
    const cluster = await clusterTransport(o, "calico-kube-controllers");
    await using datastore = isEtcd
      ? await openEtcd(
          settings,
          { api: cluster, resources: ["services", "namespaces", "events"] },
          { logsFailures: true },
        )
      : await openKubernetes(cluster);
    const transport = datastore.api;
    await whenAvailable(() =>
      ensureExists(transport, ...controllersConfiguration).catch(waitForCrds),
    );
    const component = combine(datastore, [
      new KubeControllers({ transport, enabled, autoHostEndpoints }),
      ...(isEtcd
        ? [
            new Copiers(cluster, transport, { enabled: names, syncNodeLabels }),
            etcdLeaseHolder(cluster),
          ]
        : []),
    ]);
    return await runWithHealth(component, metricsAddress(o));
  },
});
