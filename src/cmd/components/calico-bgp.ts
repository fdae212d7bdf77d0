// `kubun calico bgp`: what confd and BIRD do in calico/node.

import { settingsOf } from "../../api/options/settings.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import type { ResourceSource } from "../../calico/bgp/mod.ts";
import { bgpOptions } from "../../calico/bgp/settings.ts";
import type { CalicoDatastore } from "../../calico/datastore/model/datastore.ts";
import { cleanup } from "../../calico/node/cleanup.ts";
import { staleCacheMetric } from "../../client/stale-cache-metric.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import { openNodeDatastore } from "../../components/calico/datastore.ts";
import { healthPort } from "../../components/model/client-flags.ts";
import { setVerbosity } from "../../platform/log.ts";
import { bool, command, text, verbosity } from "../model/flags.ts";
import { calicoNodeFlags } from "../model/shared-flags.ts";
import { metricsAddress, runWithHealth } from "./run-component.ts";

async function openSource(
  file: string,
  datastore: CalicoDatastore | undefined,
): Promise<ResourceSource> {
  const { ClusterSource, FileSource } = await import("../../calico/bgp/mod.ts");
  if (!datastore) return new FileSource(file);
  return new ClusterSource({
    transport: datastore.api,
    // As upstream, BGP passwords are read from the namespace of this pod.
    namespace: process.env.POD_NAMESPACE || "kube-system",
  });
}

export default command({
  name: "calico bgp",
  summary:
    "Runs a node's BGP speaker, which advertises pod and Service routes and installs those of its peers",
  examples: [
    [
      "kubun calico bgp --kubeconfig admin.kubeconfig --node-name node-1",
      "Peer as the cluster's BGP resources specify",
    ],
  ],
  flags: {
    ...calicoNodeFlags,
    config: text(
      "FILE",
      "",
      "YAML file with Calico resources and nodes to use instead of the cluster's; reloaded when it changes",
    ),
    "metrics-port": healthPort(0, "the BGP speaker's /metrics, /healthz and /readyz"),
    cleanup: bool(false, "remove the BGP speaker's routes from the kernel and exit"),
    v: verbosity,
  },
  settings: bgpOptions,
  async run(o) {
    setVerbosity(o.v);
    if (process.getuid?.() !== 0)
      throw needsRoot("calico bgp needs root to change the kernel's routes");
    const { BgpNode, PROTOCOL } = await import("../../calico/bgp/mod.ts");
    if (o.cleanup) {
      await cleanup({ protocol: PROTOCOL, links: [], tables: [] });
      return 0;
    }
    const node = o["node-name"] || process.env.NODENAME || nodeNameOf();
    await using datastore = o.config ? undefined : await openNodeDatastore(o, "calico-bgp");
    const bgp = new BgpNode({
      node,
      waitsForNode: datastore !== undefined,
      source: await openSource(o.config, datastore),
      ...settingsOf(bgpOptions, o),
    });
    const apiProblem = (): string | undefined =>
      datastore && (datastore.trouble() ?? bgp.apiProblem());
    return await runWithHealth(bgp, {
      apiProblem,
      ...metricsAddress(o),
      notReady: () => datastore?.trouble() ?? bgp.notReady(),
      metrics: () => bgp.metrics() + staleCacheMetric(apiProblem()),
    });
  },
});
