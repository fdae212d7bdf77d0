// `kubun forward-ports`: forwards host ports into a rootless cluster's network namespace. `up` runs
// it on both sides.
import { Dialer } from "../../cluster/machine/namespaces/dialer.ts";
import { keepFirewallLink } from "../../cluster/machine/namespaces/firewall-link.ts";
import { Forwarder } from "../../cluster/machine/namespaces/forwarder.ts";
import { keepResolvConf } from "../../cluster/machine/namespaces/resolv-conf.ts";
import { DNS_RELAY } from "../../cluster/machine/namespaces/uplink.ts";
import { waitForShutdownSignal } from "../components/run-component.ts";
import { command, text, UsageError } from "../model/flags.ts";

export default command({
  name: "forward-ports",
  summary: "Forwards ports of this machine into a rootless cluster (used by up)",
  examples: [
    [
      "kubun forward-ports --run-dir /run/user/1000/kubun-0a1b2c3d",
      "Forward the ports that the cluster asks for",
    ],
  ],
  flags: {
    "run-dir": text("DIR", "", "directory with the sockets of the rootless cluster"),
    "node-netns": {
      ...text("FILE", "", "run the cluster's side, for the node with this network namespace"),
      hidden: true,
    },
    router: {
      ...text("ID:PID", "", "apply the machine's firewall to this cluster and its first process"),
      hidden: true,
    },
  },
  async run({ "run-dir": runDir, "node-netns": nodeNetns, router }) {
    if (runDir === "") throw new UsageError("--run-dir is required");
    using _ = nodeNetns ? keepResolvConf() : undefined;
    const [clusterId = "", pid] = router.split(":");
    using _link = pid ? await keepFirewallLink(clusterId, Number(pid)) : undefined;
    const side = nodeNetns
      ? new Dialer({ runDir, dns: DNS_RELAY, nodeNetns })
      : new Forwarder(runDir);
    await side.start();
    await waitForShutdownSignal();
    await side.stop();
  },
});
