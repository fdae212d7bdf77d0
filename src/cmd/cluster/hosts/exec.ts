// `kubun hosts exec`: runs a program in the network of a cluster's host.

// biome-ignore lint/style/noRestrictedImports: the process gets the terminal
import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { findHost } from "../../../cluster/machine/hosts/hosts.ts";
import { distributionOf } from "../../../cluster/model/distribution.ts";
import { nodeName } from "../../../cluster/model/node-layout.ts";
import { providerOf } from "../../../cluster/providers/choose.ts";
import { which } from "../../../platform/runtime/which.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { command, UsageError } from "../../model/flags.ts";
import { findHosts, hostNames } from "./arguments.ts";

export default command({
  name: "hosts exec",
  summary: "Runs a command in the network namespace of a cluster host, or in an isolated node",
  examples: [
    ["kubun hosts exec HOST -- ip route", "Show the routes of a host from 'kubun hosts list'"],
  ],
  usage: "HOST -- COMMAND [ARGUMENT...]",
  flags: clusterFlags,
  maxArguments: Number.POSITIVE_INFINITY,
  validArgs: hostNames,
  async run(values, [name, ...program]) {
    if (name === undefined || program.length === 0)
      throw new UsageError("a command is required: kubun hosts exec HOST -- COMMAND");
    const { cluster, hosts } = await findHosts(values);
    const { index } = findHost(name, hosts);
    const { prefix, programPid } = await providerOf(cluster).execOn(cluster, index);
    if (prefix.length === 0 && which(program[0]!) === undefined)
      throw new UsageError(`${program[0]}: no such program`);
    const [file, ...args] = [...prefix, ...program] as [string, ...string[]];
    const isIsolatedNode = cluster.isolateNodes && index < (cluster.nodes ?? 1);
    const env = isIsolatedNode
      ? (await distributionOf(cluster)).nodes.environment(nodeName(cluster, index), index)
      : process.env;
    const child = spawn(file, args, { stdio: "inherit", env });
    // Ctrl-C is left to the program to handle.
    process.on("SIGINT", () => {});
    process.on("SIGTERM", () => process.kill(programPid(child.pid!), "SIGTERM"));
    const [code, signal] = (await once(child, "exit")) as [number, null] | [null, NodeJS.Signals];
    return signal === null ? code : 128 + constants.signals[signal];
  },
});
