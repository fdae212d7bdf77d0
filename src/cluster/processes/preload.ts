// Which processes `up` spawns before it has loaded its own code.
import type { DataDir } from "../model/data-dir.ts";
import { isEnabled } from "../model/spec.ts";
import type { UpOptions } from "../model/up-options.ts";
import { type GroupCommand, MAIN_LOG, preload } from "./launch.ts";
import { processesOf } from "./process-group.ts";

/** The first node and DNS, but not those that a crash has left running, which are likely to be adopted. */
export function preloadProcesses(dir: DataDir, { controlPlaneOnly, settings, verbosity }: UpOptions): void {
  if (controlPlaneOnly) return;
  const stored = dir.read();
  const commands: GroupCommand[] = isEnabled({ ...stored, ...settings }, "dns") ? ["node", "addon dns"] : ["node"];
  for (const command of commands)
    if (stored?.pid === undefined || processesOf(dir, command).length === 0)
      preload({ dir, command, index: 0, verbosity, inside: [], logFile: MAIN_LOG });
}
