// What `systemctl VERB kubelet` runs on an isolated node, which has no systemd.
import { UsageError } from "../../api/options/usage-error.ts";
import {
  callKubeletService,
  KUBELET_SOCKET,
  kubeletVerbs,
} from "../../cluster/node/kubelet-socket.ts";
import { canConnect } from "../../platform/runtime/can-connect.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { command } from "../model/flags.ts";
import { printLine } from "../model/stand-in.ts";

/** Milliseconds that a node which has just booted may take to open its socket. */
const BOOT_TIMEOUT = 30_000;

export default command({
  name: "kubelet-service",
  description: "Prints the kubelet's state afterward: active, activating, inactive or failed.",
  usage: kubeletVerbs.join("|"),
  examples: [["kubun kubelet-service restart", "Restart the kubelet, with its edited files"]],
  maxArguments: 1,
  flags: {},
  async run(_, [word]) {
    const verb = kubeletVerbs.find((each) => each === word);
    if (!verb) throw new UsageError(`the argument must be one of ${kubeletVerbs.join(", ")}`);
    const isListening = (): Promise<boolean> => canConnect({ unix: KUBELET_SOCKET });
    if (verb === "status" && !(await isListening())) return printLine("activating");
    if (!(await pollUntil(isListening, { interval: 100, timeout: BOOT_TIMEOUT })))
      throw new Error("the node is still starting, or waits for the API server: see 'journalctl'");
    printLine(await callKubeletService(verb));
  },
});
