// Stands in for crictl on a node, because Debian does not package it. It has the commands that
// inspect and remove what the kubelet created, with the original's flags and output.
import { parseDocument } from "../../api/config/documents.ts";
import { CONTAINERD_SOCKET } from "../../cluster/node/runtime.ts";
import { type Cri, dial } from "../../kubelet/cri/client.ts";
import { readText } from "../../platform/files.ts";
import { VERSION } from "../../platform/version.ts";
import { bool, command, duration, text } from "../model/flags.ts";
import { printLine, runSubcommand, withShort } from "../model/stand-in.ts";
import { containerCommands } from "./crictl/containers.ts";
import { imageCommands } from "./crictl/images.ts";
import { podCommands } from "./crictl/pods.ts";
import { runtimeCommands } from "./crictl/runtime.ts";
import { streamCommands } from "./crictl/streams.ts";

const subcommands = [
  ...containerCommands,
  ...streamCommands,
  ...podCommands,
  ...imageCommands,
  ...runtimeCommands,
];

const ABOUT = `kubun ${VERSION} stands in for crictl, and has only ${subcommands.map(({ names }) => names[0]).join(", ")}`;

function configuredEndpoint(file: string): string | undefined {
  const config = parseDocument(readText(file) ?? "", { allowDuplicates: true }) as
    | { "runtime-endpoint"?: string }
    | undefined;
  return config?.["runtime-endpoint"];
}

export default command({
  name: "crictl",
  description: `${ABOUT}.`,
  usage: "COMMAND",
  examples: [["kubun crictl images", "List the runtime's images"]],
  maxArguments: Number.POSITIVE_INFINITY,
  forwardsArguments: "flags too",
  forwardsConfig: true,
  flags: {
    "runtime-endpoint": withShort("r", text("SOCKET", "", "the runtime's socket")),
    config: withShort("c", text("FILE", "", "a file with runtime-endpoint; or /etc/crictl.yaml")),
    timeout: withShort("t", duration(0, "has no effect: connecting to a socket does not wait")),
    version: withShort("v", bool(false, "print what this program is")),
  },
  async run(flags, args) {
    if (flags.version) return printLine(ABOUT);
    const { CONTAINER_RUNTIME_ENDPOINT, CRI_CONFIG_FILE } = process.env;
    const endpoint =
      flags["runtime-endpoint"] ||
      CONTAINER_RUNTIME_ENDPOINT ||
      configuredEndpoint(flags.config || CRI_CONFIG_FILE || "/etc/crictl.yaml") ||
      CONTAINERD_SOCKET;
    let cri: Cri | undefined;
    const connect = async (): Promise<Cri> => {
      cri ??= await dial(endpoint);
      return cri;
    };
    try {
      return await runSubcommand({ program: "crictl", about: ABOUT, subcommands }, args, connect);
    } finally {
      await cri?.close();
    }
  },
});
