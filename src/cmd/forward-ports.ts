// `kubun forward-ports`: forwards host ports into a rootless cluster's network namespace. `up` runs it.
import { Forwarder } from "../cluster/rootless/forwarder.ts";
import { command, text, UsageError } from "./model/flags.ts";
import { waitForShutdownSignal } from "./run-component.ts";

export default command({
  name: "forward-ports",
  summary: "Forwards ports of this machine into a rootless cluster (used by up)",
  examples: [["kubun forward-ports --run-dir /run/user/1000/kubun-0a1b2c3d", "Forward the ports that the cluster asks for"]],
  flags: { "run-dir": text("DIR", "", "directory with the sockets of the rootless cluster") },
  async run({ "run-dir": runDir }) {
    if (runDir === "") throw new UsageError("--run-dir is required");
    const forwarder = new Forwarder(runDir);
    await forwarder.start();
    await waitForShutdownSignal();
    forwarder.stop();
  },
});
