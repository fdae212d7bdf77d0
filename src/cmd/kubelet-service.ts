// What `systemctl VERB kubelet` runs on an isolated node, which has no systemd.
import { UsageError } from "../api/options/usage-error.ts";
import { callKubeletService, kubeletVerbs } from "../cluster/node/kubelet-socket.ts";
import { command } from "./model/flags.ts";
import { printLine } from "./model/stand-in.ts";

export default command({
  name: "kubelet-service",
  summary: "Starts and stops the kubelet of an isolated node (used by its systemctl)",
  description: "Prints the kubelet's state afterward: active, inactive or failed.",
  usage: kubeletVerbs.join("|"),
  examples: [["kubun kubelet-service restart", "Restart the kubelet, with its edited files"]],
  maxArguments: 1,
  flags: {},
  async run(_, [word]) {
    const verb = kubeletVerbs.find((each) => each === word);
    if (!verb) throw new UsageError(`the argument must be one of ${kubeletVerbs.join(", ")}`);
    printLine(await callKubeletService(verb));
  },
});
