// `kubun calicoctl node status`: a node's peers, as upstream prints them.
import { statSync } from "node:fs";
import { join } from "node:path";
import { sendCommand } from "../../../calico/bgp/control/client.ts";
import { nodeStatus } from "../../../calico/bgp/control/node-status.ts";
import { bgpOptions } from "../../../calico/bgp/settings.ts";
import { needsRoot } from "../../../cluster/model/sudo.ts";
import { type ClusterSelector, clusterFlags, locateCluster } from "../../model/find-cluster.ts";
import { command, text } from "../../model/flags.ts";

const isDenied = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === "EACCES";

/**
 * The BGP control socket of the cluster's first node if it runs Calico, and otherwise upstream's
 * path.
 */
async function socketOf(choice: ClusterSelector, flagValue: string): Promise<string> {
  if (flagValue !== bgpOptions.controlSocket.fallback) return flagValue;
  const { runDir } = (await locateCluster(choice, { allowsLocal: true })).dir.read() ?? {};
  const clusterSocket = runDir && join(runDir, "calico.ctl");
  return clusterSocket && statSync(clusterSocket, { throwIfNoEntry: false })
    ? clusterSocket
    : flagValue;
}

export default command({
  name: "calicoctl node status",
  examples: [["kubun calicoctl node status", "List this node's BGP peers and their state"]],
  flags: {
    ...clusterFlags,
    "control-socket": text(
      "FILE",
      bgpOptions.controlSocket.fallback,
      "control socket of the BGP speaker",
    ),
  },
  async run(o) {
    try {
      process.stdout.write(
        nodeStatus(await sendCommand(await socketOf(o, o["control-socket"]), "show protocols")),
      );
      return 0;
    } catch (error) {
      if (isDenied(error))
        throw needsRoot("calicoctl node status needs root to query the BGP speaker");
      process.stdout.write("Calico process is not running.\n");
      process.stderr.write(`${(error as Error).message}\n`);
      return 1;
    }
  },
});
