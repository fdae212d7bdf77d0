// `kubun kind`: a kind-compatible CLI that manages kubun clusters.

import { bool, command } from "../model/flags.ts";
import { dispatch, subcommandWords } from "./kind/dispatch.ts";
import { subcommands } from "./kind/table.ts";

const width = Math.max(...subcommands.map(({ name }) => name.length));

export default command({
  name: "kind",
  description: `So does kubun under a link named kind. Commands:\n${subcommands.map(({ name, summary }) => `  ${name.padEnd(width)}  ${summary}`).join("\n")}`,
  usage: "COMMAND",
  examples: [
    ["export PATH=$(kubun kind link):$PATH", "Make 'kind' run kubun in this shell"],
    [
      "kubun kind create cluster --config kind.yaml",
      "Create a cluster from kind's configuration file",
    ],
  ],
  maxArguments: Number.POSITIVE_INFINITY,
  forwardsArguments: "flags too",
  forwardsConfig: true,
  flags: { version: bool(false, "print the version of kind that kubun behaves as") },
  validArgs: (_, args) => subcommandWords(args),
  run: ({ version }, args) => dispatch(version ? ["--version", ...args] : args),
});
