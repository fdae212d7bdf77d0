// `kubun hosts list`: lists a cluster's hosts and their injected network faults.

import { joinHostPort } from "../../api/rules/ip.ts";
import { describeFaults } from "../../cluster/hosts/faults.ts";
import { readFaults } from "../../cluster/hosts/hosts.ts";
import { hostNamespace } from "../../cluster/hosts/namespaces.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { firstNodeAddress } from "../../cluster/model/node-layout.ts";
import {
  type ForwardRequest,
  forwardsFile,
  PORT_MAPPINGS_HOLDER,
} from "../../cluster/namespaces/port-protocol.ts";
import { readJson } from "../../platform/files.ts";
import { formatColumns } from "../../platform/text-table.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { command } from "../model/flags.ts";
import { output } from "../model/shared-flags.ts";
import { tableColumns } from "../model/table-columns.ts";
import { findHosts } from "./arguments.ts";

/** A node's port mappings, as `docker ps` shows them. */
function portsOf(cluster: ClusterFile, address: string | undefined): string[] {
  const { forwards = [] } =
    readJson<ForwardRequest[]>(forwardsFile(cluster.runDir))?.find(
      ({ holder }) => holder === PORT_MAPPINGS_HOLDER,
    ) ?? {};
  return forwards
    .filter(({ to }) => to.host === address)
    .map(
      ({ from, to, openPort }) =>
        `${joinHostPort(from.host, openPort!)}->${to.port}/${to.protocol ?? "TCP"}`,
    );
}

export default command({
  name: "hosts list",
  summary: "Lists a cluster's hosts on this machine, with their partitions and injected faults",
  examples: [["kubun hosts list", "List the hosts and their injected faults"]],
  flags: { ...clusterFlags, output },
  async run(values) {
    const { cluster, hosts } = await findHosts(values);
    const faults = readFaults(cluster);
    const nameOf = (index: number) => hosts.find((h) => h.index === index)?.name ?? String(index);
    const rows = hosts.map(({ index, name, address }) => ({
      name,
      address: address ?? "",
      /** The name in `ip netns`. Empty for the machine itself. */
      namespace: index === 0 ? "" : hostNamespace(cluster.id, index),
      faults: describeFaults(faults, index, nameOf),
      ports: cluster.isolateNodes
        ? portsOf(cluster, index === 0 ? firstNodeAddress(cluster) : address)
        : undefined,
    }));
    const table = [
      tableColumns.hostsList.filter((heading) => heading !== "PORTS" || cluster.isolateNodes),
      ...rows.map((r) => [
        r.name,
        r.address || "-",
        r.namespace || "-",
        r.faults.join("; ") || "-",
        ...(r.ports ? [r.ports.join(", ") || "-"] : []),
      ]),
    ];
    process.stdout.write(
      values.output === "json" ? `${JSON.stringify(rows, null, 2)}\n` : `${formatColumns(table)}\n`,
    );
  },
});
