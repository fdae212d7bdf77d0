// Stands in for crictl in the node image, because Debian does not package it. It has what kind and
// common scripts call.
import { parseArgs } from "node:util";
import { CONTAINERD_SOCKET } from "../cluster/node/runtime.ts";
import { dial } from "../kubelet/cri/client.ts";
import { VERSION } from "../platform/version.ts";
import { type Invocation, options, subcommands } from "./crictl/subcommands.ts";
import { bool, command, UsageError } from "./model/flags.ts";

const usages = subcommands.map(({ names, usage }) => `'${names[0]} ${usage}'`);
const ABOUT = `kubun ${VERSION} stands in for crictl, and has only ${usages.join(", ")}; 'ctr -n k8s.io' does more`;

/** Throws a UsageError for a command or a flag that is not in the table. */
function parse([name = "", ...args]: readonly string[]): [
  (typeof subcommands)[number],
  Invocation,
] {
  const unsupported = new UsageError(`${["crictl", name, ...args].join(" ")}: ${ABOUT}`);
  const subcommand = subcommands.find(({ names }) => names.includes(name));
  const { values, positionals } = parseArgs({ args, options, strict: false });
  if (!subcommand || Object.keys(values).some((flag) => !subcommand.flags.includes(flag)))
    throw unsupported;
  if (
    (values.output ?? "json") !== "json" ||
    positionals.length > 0 !== subcommand.usage.includes("IMAGE")
  )
    throw unsupported;
  return [subcommand, { ...values, images: positionals } as Invocation];
}

export default command({
  name: "crictl",
  summary: "Stands in for crictl in the node image (used by kind)",
  description: `${ABOUT}.`,
  usage: "COMMAND",
  examples: [["kubun crictl images", "List containerd's images"]],
  maxArguments: Number.POSITIVE_INFINITY,
  forwardsArguments: "flags too",
  flags: { version: bool(false, "print what this program is") },
  async run({ version }, args) {
    if (version || args.join() === "version") return void process.stdout.write(`${ABOUT}\n`);
    const [subcommand, invocation] = parse(args);
    const cri = await dial(CONTAINERD_SOCKET);
    try {
      for await (const line of subcommand.run(cri, invocation)) process.stdout.write(`${line}\n`);
    } finally {
      await cri.close();
    }
  },
});
