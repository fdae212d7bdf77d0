// Runs a component as a part of the local cluster: see cluster/local/.

import type { NodeFacts } from "../../cluster/doctor/node-facts.ts";
import {
  changeCluster,
  type LocalCluster,
  type LocalPart,
  openLocalCluster,
  reread,
} from "../../cluster/local/directory.ts";
import {
  checkFixedFlags,
  impliedFlags,
  loopbackPorts,
  withImpliedFlags,
} from "../../cluster/local/flags.ts";
import { enterHost, hasEnteredHost, reserveNode, waitForNode } from "../../cluster/local/hosts.ts";
import { parts, requestedName, say } from "../../cluster/local/parts.ts";
import { register, runningProcess } from "../../cluster/local/processes.ts";
import type { Request } from "../../cluster/local/select.ts";
import { needsRoot } from "../../cluster/model/sudo.ts";
import { isRoot } from "../../cluster/model/user.ts";
import { markServerAnnounced } from "../../components/model/server-config.ts";
import { setDefaultUmask } from "../../platform/files.ts";
import { setVerbosity } from "../../platform/log.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import type { AnyCommand, ParsedFlags } from "../model/flags.ts";
import { type RunPart, runApiServer, runController, runStore } from "./local-control-plane.ts";
import { runningComponents } from "./run-component.ts";

async function indexOf(local: LocalCluster, request: Request): Promise<number> {
  const { part, flags, isExtraScheduler } = request;
  if (isExtraScheduler) {
    let index = 1;
    while (runningProcess(local.dir, { part, index })) index++;
    return index;
  }
  const name = requestedName(part, flags);
  if (name === undefined) return 0;
  if (part === "store")
    return (await import("../../cluster/local/members.ts")).reserveMember(local, name);
  return (part === "kubelet" ? reserveNode : waitForNode)(local, name.toLowerCase());
}

function firstLine({ dir, cluster }: LocalCluster, { part }: Request): string {
  if (part === "store") return `Serving the store of the local cluster in ${dir.path}.`;
  if (part === "apiserver") return `Using the store of the local cluster in ${dir.path}.`;
  return `Using the local cluster at ${cluster.server}, from ${dir.path}.`;
}

async function checkNode({ dir, part }: LocalPart, { values }: ParsedFlags): Promise<NodeFacts> {
  const { accept, makePlan } = await import("../../cluster/lifecycle/accepted-plan.ts");
  // Only the kubelet enforces limits.
  const allowUnenforcedLimits = part !== "kubelet" || values["allow-unenforced-limits"] === true;
  const planned = await makePlan(dir, { role: "components", settings: { allowUnenforcedLimits } });
  const { answers } = accept(planned, say);
  // `doctor` takes the last choice for the next.
  if (part === "kubelet")
    await changeCluster(dir, () => ({ allowUnenforcedLimits: allowUnenforcedLimits || undefined }));
  return answers.node!;
}

export async function runLocalComponent(
  request: Request,
  ownCommand: AnyCommand,
  parsed: ParsedFlags,
): Promise<number | void> {
  const { part, flags } = request;
  const { title, isOnNode } = parts[part];
  const verbosity = parsed.values.v as number;
  setVerbosity(verbosity);
  if (isOnNode && !isRoot())
    throw needsRoot(`${title} needs root: it changes the machine's network`);
  const opened = await openLocalCluster().catch((error: Error) => {
    if (part === "store") error.message += "; for a store without a cluster, run 'kubun etcd'";
    throw error;
  });
  const isOnHost = isOnNode && hasEnteredHost(opened);
  if (!isOnHost) say(firstLine(opened, request));
  markServerAnnounced();
  checkFixedFlags(opened, part, flags);
  const index = await indexOf(opened, request);
  const local: LocalPart = reread({ ...opened, part, index, flags });
  using _ = await register(local, loopbackPorts(local), runningComponents);
  if (isOnNode) setDefaultUmask();
  if (isOnNode && !isOnHost) {
    await (await import("../../cluster/local/machine.ts")).prepareMachine(local, () =>
      checkNode(local, parsed),
    );
    if (index > 0) enterHost(local);
  }
  const run: RunPart = (command = ownCommand, extra = {}) => {
    const implied = impliedFlags(reread(local), extra);
    if (verbosity >= 2) say(`Implied flags: ${implied.map(shellQuote).join(" ") || "none"}`);
    const { values, given } = withImpliedFlags(command, parsed, implied);
    return command.run(values, parsed.args, given);
  };
  if (part === "store") return await runStore(local, run);
  if (part === "apiserver") return await runApiServer(local, parsed, run);
  if (!isOnNode) return await runController(local, run);
  return await (await import("./local-node.ts")).runNodePart(local, run);
}
