// Lets the first node and the DNS server load their code on other CPUs while the control plane starts.

import { isAddonEnabled } from "../model/spec.ts";
import { type GroupCommand, MAIN_LOG, preload } from "../processes/launch.ts";
import type { StartupContext } from "./start.ts";

/** Call this after `prepareMachine`, which may move this process to another cgroup. Disposing ends the processes that were not used. */
export function preloadSubprocesses({ dir, cluster, previous, verbosity }: StartupContext): Disposable {
  const processes = new DisposableStack();
  const mayAdoptProcesses = previous.pid !== undefined;
  if (cluster.runtime === "none" || mayAdoptProcesses) return processes;
  const add = (command: GroupCommand) =>
    processes.use(preload({ dir, command, index: 0, verbosity, commandPrefix: [], logFile: MAIN_LOG }));
  // An isolated node runs in namespaces that do not exist yet.
  if (!cluster.isolateNodes) add("node");
  if (isAddonEnabled(cluster, "dns")) add("addon dns");
  return processes;
}
