// `kubun list`: every cluster of this machine.

import { type KnownCluster, knownClusters } from "../../cluster/catalog/catalog.ts";
import { findByContext } from "../../cluster/catalog/select.ts";
import { contextName } from "../../cluster/credentials/kubeconfig/kubeconfig.ts";
import { currentContext } from "../../cluster/credentials/kubeconfig/user-config.ts";
import { versionOf } from "../../components/model/features.ts";
import { formatColumns } from "../../platform/text-table.ts";
import { command } from "../model/flags.ts";
import { output } from "../model/shared-flags.ts";
import { tableColumns } from "../model/table-columns.ts";

const describe = ({ name, id, state, path, cluster }: KnownCluster, isCurrent: boolean) => ({
  name: name ?? "",
  id: id ?? "",
  status: state,
  current: isCurrent,
  context: contextName(path, { ...cluster, name }),
  server: cluster?.server ?? "",
  nodes: cluster && (cluster.runtime === "none" ? 0 : cluster.nodes),
  simulatedNodes: cluster && (cluster.simulatedNodes ?? 0),
  kubernetesVersion: cluster && versionOf(cluster),
  controlPlanes: cluster && (cluster.worker ? 0 : (cluster.controlPlanes ?? 1)),
  dataDir: path,
  kubeconfig: cluster?.kubeconfig ?? "",
  createdAt: cluster?.createdAt ?? "",
});

export default command({
  name: "list",
  examples: [
    ["kubun list", "List all clusters; * marks kubectl's current context"],
    ["kubun list -o json", "Print the same as JSON"],
  ],
  flags: { output },
  async run(values) {
    const known = knownClusters();
    const current = findByContext(known, await currentContext());
    const clusters = known.map((c) => describe(c, c === current));
    if (values.output === "json")
      return void process.stdout.write(`${JSON.stringify(clusters, null, 2)}\n`);
    if (clusters.length === 0)
      return void process.stderr.write("no clusters: 'kubun up --name NAME' creates one\n");
    const rows = clusters.map((c) => [
      ...[
        c.name,
        c.id,
        c.status,
        c.nodes === undefined ? "" : String(c.nodes + (c.simulatedNodes ?? 0)),
        c.server,
        c.dataDir,
        c.kubernetesVersion,
      ].map((cell) => cell || "-"),
      c.current ? "*" : "",
    ]);
    process.stdout.write(`${formatColumns([tableColumns.list, ...rows])}\n`);
  },
});
