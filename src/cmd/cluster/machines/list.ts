// `kubun machines list`
import { nodeName } from "../../../cluster/model/node-layout.ts";
import type { ClusterStatus } from "../../../cluster/processes/status-socket.ts";
import { formatColumns } from "../../../platform/text-table.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { command } from "../../model/flags.ts";
import { output } from "../../model/shared-flags.ts";
import { tableColumns } from "../../model/table-columns.ts";
import { runningControlPlane } from "./common.ts";

interface MachineRow {
  name: string;
  role: "control-plane" | "worker";
  status: "Ready" | "NotReady" | "Unreachable" | "Joining";
  address: string;
  /** The role of its etcd member; empty without one. */
  etcd: string;
}

/** Control plane machines come first. `localNodeName` is this machine's node. */
export function machineRows(
  { nodes, members = [] }: Pick<ClusterStatus, "nodes" | "members">,
  localNodeName: string,
): MachineRow[] {
  const rows = new Map<string, MachineRow>();
  for (const { name, ready, address } of nodes)
    rows.set(name, {
      name,
      role: name === localNodeName ? "control-plane" : "worker",
      status: ready ? "Ready" : "NotReady",
      address,
      etcd: "",
    });
  for (const { name, healthy, etcd, server, etcdUrl } of members) {
    const status = !healthy
      ? "Unreachable"
      : etcd === "learner"
        ? "Joining"
        : (rows.get(name)?.status ?? "NotReady");
    rows.set(name, {
      name,
      role: "control-plane",
      status,
      address: URL.parse(server || etcdUrl)?.hostname ?? "",
      etcd,
    });
  }
  return [...rows.values()].sort(
    (a, b) => a.role.localeCompare(b.role) || a.name.localeCompare(b.name),
  );
}

export default command({
  name: "machines list",
  examples: [["kubun machines list", "List the machines; run it on a control plane machine"]],
  flags: { ...clusterFlags, output },
  async run(values) {
    const { cluster, status } = await runningControlPlane(values);
    const rows = machineRows(status, nodeName(cluster, 0));
    const table = [
      tableColumns.machinesList,
      ...rows.map((r) => [r.name, r.role, r.status, r.address || "-", r.etcd || "-"]),
    ];
    process.stdout.write(
      values.output === "json" ? `${JSON.stringify(rows, null, 2)}\n` : `${formatColumns(table)}\n`,
    );
  },
});
