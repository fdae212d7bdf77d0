// Without CAP_SYS_RESOURCE, a process cannot lower oom_score_adj below its inherited minimum
// (proc(5)).

import { isInUserNamespace } from "../../platform/linux/own-user-namespace.ts";
import type { Logger } from "../../platform/log.ts";
import { procFile } from "../../platform/process-table.ts";
import { ownCapabilities } from "./capabilities.ts";

let warned = false;

/**
 * Returns the lowest oom_score_adj that containers can get, or undefined if there is no limit.
 * Warns once.
 */
export function oomScoreFloor(log: Logger): number | undefined {
  if (ownCapabilities().has("CAP_SYS_RESOURCE") && !isInUserNamespace()) return undefined;
  const own = Number(procFile("self", "oom_score_adj") ?? 0);
  if (!warned) {
    warned = true;
    log.warn(
      "Cannot lower oom_score_adj for containers without CAP_SYS_RESOURCE; they are not protected from the OOM killer",
      {
        lowestOOMScoreAdj: own,
      },
    );
  }
  return own;
}
