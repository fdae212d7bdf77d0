// `kubun machines recover`

import { hasQuorum, storedPeers } from "../../../cluster/control-plane/machines/admin.ts";
import { readMembership } from "../../../cluster/control-plane/machines/membership.ts";
import { PRE_RECOVERY_DIR, recoverStore } from "../../../cluster/control-plane/machines/recover.ts";
import { remedy, startRemedy } from "../../../cluster/model/remedy.ts";
import { checkMayChange } from "../../../cluster/model/sudo.ts";
import { clusterTitle } from "../../../cluster/model/title.ts";
import { terminateGroup } from "../../../cluster/processes/process-group.ts";
import { terminateMainProcess } from "../../../cluster/processes/supervisor.ts";
import { clusterFlags, findCluster } from "../../model/find-cluster.ts";
import { bool, command, UsageError } from "../../model/flags.ts";

export default command({
  name: "machines recover",
  progressMessage: "recovering etcd",
  examples: [
    ["kubun machines recover --force", "Rebuild etcd from this machine's data; pods keep running"],
  ],
  flags: {
    ...clusterFlags,
    force: bool(
      false,
      "confirm that the other control plane machines will not come back, and that writes which this one missed are lost",
    ),
  },
  async run(values) {
    const { dir, cluster } = await findCluster(values);
    checkMayChange(cluster);
    if (cluster.etcd)
      throw new UsageError(
        "this cluster uses an external etcd: restore its quorum with etcd's own tools",
      );
    if (!readMembership(dir)?.ports)
      throw new UsageError(`${clusterTitle(dir)} does not have several control plane machines`);
    if (await hasQuorum(dir, cluster))
      throw new UsageError(
        `etcd has a quorum, so there is nothing to recover: remove dead machines with ${remedy("machines remove MACHINE")}`,
      );
    if (!values.force) {
      throw new UsageError(
        "this drops all other control plane machines from the cluster, and loses the writes that this machine did not receive; if they are lost for good, run it again with --force",
      );
    }
    const lost = Object.keys(storedPeers(dir));
    await terminateMainProcess(dir, cluster);
    // Recovery starts a new cluster generation, and a node process must restart to switch
    // generations.
    await terminateGroup(dir, "node");
    await recoverStore(dir);
    process.stdout.write(`This machine is now the only etcd member; its former data is in ${dir.file(PRE_RECOVERY_DIR)}.

1. Start it with ${startRemedy()}, or start its service.
2. Keep the other control plane machines${lost.length > 0 ? ` (${lost.join(", ")})` : ""} off, and remove each with ${remedy("machines remove MACHINE")}.
3. Join new ones, or move those that are left here, with ${remedy("token create --control-plane")}.
`);
  },
});
