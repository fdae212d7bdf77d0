import { existsSync } from "node:fs";
import { markHostSettingsInUse } from "../machine/changes.ts";
import { proxyTable } from "../model/node-layout.ts";
import { needsRoot } from "../model/sudo.ts";
import { isRoot } from "../model/user.ts";
import { terminateProcesses } from "../processes/find.ts";
import type { LocalCluster } from "./directory.ts";
import { type PartName, parts } from "./parts.ts";
import { processesWithoutRecord, runningProcess } from "./processes.ts";

/** Milliseconds that a component has to exit. */
const GRACE = 15_000;

/** Stops the components that still run, clients before their servers. */
export async function stopParts({ dir, cluster }: LocalCluster): Promise<void> {
  if (!isRoot() && existsSync(dir.file("node"))) throw needsRoot("this cluster's node ran as root");
  for (const part of (Object.keys(parts) as PartName[]).toReversed()) {
    const found = runningProcess(dir, part);
    await terminateProcesses(found ? [found] : processesWithoutRecord(dir, part), GRACE);
  }
  if (isRoot()) markHostSettingsInUse(proxyTable(cluster.id), false);
}
