// Spawns the cluster's processes early, because the control plane's start uses only one CPU.

import { backgroundComponent } from "../../platform/component.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { nodeLogFile } from "../logs/files.ts";
import { isAddonEnabled } from "../model/spec.ts";
import { type GroupCommand, MAIN_LOG, preload } from "../processes/launch.ts";
import type { PreparedMachine, StartupContext } from "./start.ts";

export function preloadProcess(
  { dir, previous, verbosity, group }: StartupContext,
  command: GroupCommand,
  index: number,
  commandPrefix: readonly string[],
): void {
  // Processes of an earlier start may still run, and are then adopted.
  if (previous.pid !== undefined) return;
  const logFile = command === "node" ? nodeLogFile(index) : MAIN_LOG;
  const cancel = preload({ dir, command, index, verbosity, commandPrefix, logFile });
  group.adopt(backgroundComponent("preloaded process", async () => cancel()));
}

export function preloadFirstNode(start: StartupContext, machine: PreparedMachine): void {
  const { cluster, distribution } = start;
  // One of several control plane machines may wait for a quorum for a long time.
  if (!machine.nodeIp || readMembership(start.dir)) return;
  preloadProcess(start, "node", 0, machine.nodeHosts.enterCommand(0));
  if (isAddonEnabled(cluster, "dns") && !distribution.addons.dns)
    preloadProcess(start, "addon dns", 0, machine.nodeHosts.enterCommand(0, { cgroup: "addons" }));
}
