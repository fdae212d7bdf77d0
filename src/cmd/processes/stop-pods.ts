// `kubun stop-pods`: stops the pods of an isolated node gracefully. `down` runs it in the node.
import { DataDir } from "../../cluster/model/data-dir.ts";
import { nodeHome } from "../../cluster/model/node-layout.ts";
import { stopNodePods } from "../../cluster/node/stop-pods.ts";
import { machineRoot } from "../../platform/machine-root.ts";
import { bool, command, integer, UsageError } from "../model/flags.ts";
import { dataDir } from "../model/shared-flags.ts";

export default command({
  name: "stop-pods",
  examples: [
    [
      "kubun stop-pods --data-dir .kubun --index 0",
      "How 'kubun down' starts it; you do not need to run it yourself",
    ],
  ],
  flags: {
    "data-dir": dataDir,
    index: integer("N", 0, "index of the node; 0 is the first node", [0, 99]),
    "grace-period": integer(
      "SECONDS",
      -1,
      "maximum number of seconds that pods get to stop; -1 for no limit",
      [-1, 86_400],
    ),
    "spare-critical": bool(false, "leave the critical pods running"),
  },
  async run({
    "data-dir": path,
    index,
    "grace-period": seconds,
    "spare-critical": sparesCritical,
  }) {
    const dir = new DataDir(path);
    const cluster = dir.readActive();
    if (!cluster) throw new UsageError(`no cluster in ${dir.path}`);
    // Anywhere else, the runtime would take the node's PIDs and paths for those of the machine.
    if (machineRoot() === "")
      throw new UsageError("this command runs only in a node, where down starts it");
    await stopNodePods(nodeHome(dir, cluster, index), cluster, {
      sparesCritical,
      gracePeriod: seconds < 0 ? undefined : seconds,
    });
  },
});
