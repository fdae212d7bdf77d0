// `kubun hosts stop` and `kubun hosts start`: switch isolated nodes off and on.
import { findHost } from "../../../cluster/machine/hosts/hosts.ts";
import { FIRST_CONTROL_PLANE_INDEX } from "../../../cluster/machine/hosts/namespaces.ts";
import { remedy } from "../../../cluster/model/remedy.ts";
import { powerOff, powerOn } from "../../../cluster/node/isolated-hosts.ts";
import { type ClusterSelector, clusterFlags, findCluster } from "../../model/find-cluster.ts";
import { command, UsageError } from "../../model/flags.ts";
import { printLine } from "../../model/stand-in.ts";
import { findHosts, hostNames } from "./arguments.ts";

async function switchNodes(
  selector: ClusterSelector,
  names: readonly string[],
  switchNode: typeof powerOn,
): Promise<void> {
  if (names.length === 0) throw new UsageError("the name of a node is required");
  const { cluster, hosts } = await findHosts(selector);
  const { dir } = await findCluster(selector);
  const nodes = Array.from(new Set(names), (name) => findHost(name, hosts));
  const other = nodes.find(
    ({ index }) => !cluster.isolateNodes || index >= FIRST_CONTROL_PLANE_INDEX,
  );
  if (other)
    throw new UsageError(
      `${other.name} is not an isolated node: cut it off with ${remedy(["hosts", "partition", other.name])} instead`,
    );
  await Promise.all(nodes.map(({ index }) => switchNode(dir, cluster, index)));
  for (const { name } of nodes) printLine(name);
}

const common = {
  usage: "NODE...",
  flags: clusterFlags,
  maxArguments: Number.POSITIVE_INFINITY,
  validArgs: hostNames,
};

export const stop = command({
  ...common,
  name: "hosts stop",
  description:
    "Pods get up to 10 seconds. A node stays off until 'hosts start', or until the cluster restarts.",
  examples: [["kubun hosts stop kind-worker --name kind", "Simulate the outage of a node"]],
  run: (values, names) => switchNodes(values, names, powerOff),
});

export const start = command({
  ...common,
  name: "hosts start",
  description: "It does not wait until they are Ready.",
  examples: [["kubun hosts start kind-worker --name kind", "End the outage of a node"]],
  run: (values, names) => switchNodes(values, names, powerOn),
});
