// `kubun calico felix`: Felix on a node of any cluster, as a process of its own.

import { settingsOf } from "../../api/options/settings.ts";
import { felixOptions } from "../../calico/felix/settings.ts";
import { staleCacheMetric } from "../../client/stale-cache-metric.ts";
import { releaseHostSettings, setSysctlFor } from "../../cluster/machine/machine.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import { openNodeDatastore } from "../../components/calico/datastore.ts";
import { healthPort } from "../../components/model/client-flags.ts";
import { cleanup } from "../../network/policy-tables.ts";
import { setVerbosity } from "../../platform/log.ts";
import { bool, command, text, verbosity } from "../model/flags.ts";
import { calicoNodeFlags } from "../model/shared-flags.ts";
import { metricsAddress, runWithHealth } from "./run-component.ts";

export default command({
  name: "calico felix",
  summary: "Runs Felix, which enforces network policies on this node with nftables",
  examples: [
    [
      "kubun calico felix --kubeconfig admin.kubeconfig --node-name node-1",
      "Enforce network policies on the node node-1",
    ],
  ],
  flags: {
    ...calicoNodeFlags,
    "nftables-table": text("NAME", "calico", "name of Felix's nftables tables, one per IP family"),
    "metrics-port": healthPort(9091, "Felix's /metrics, /healthz and /readyz"),
    cleanup: bool(false, "remove Felix's nftables tables and exit"),
    v: verbosity,
  },
  settings: felixOptions,
  async run(o) {
    setVerbosity(o.v);
    if (process.getuid?.() !== 0) throw needsRoot("felix needs root to change the kernel's tables");
    const tableName = o["nftables-table"];
    if (o.cleanup) {
      await cleanup(tableName);
      releaseHostSettings(tableName);
      return 0;
    }
    await using datastore = await openNodeDatastore(o, "felix");
    const { openFelix } = await import("../../components/calico/open.ts");
    const felix = await openFelix(datastore, o["node-name"], {
      tableName,
      setSysctl: (key, value) => setSysctlFor(tableName, key, value),
      ...settingsOf(felixOptions, o),
    });
    const apiProblem = (): string | undefined => datastore.trouble() ?? felix.apiProblem();
    return await runWithHealth(felix, {
      apiProblem,
      ...metricsAddress(o),
      notReady: () => datastore.trouble() ?? felix.notReady(),
      metrics: () => felix.metrics.text() + staleCacheMetric(apiProblem()),
      metricsForbidden: () => felix.metricsDisabledReason(),
    });
  },
});
