// Converts files at a start. Unlike mod.ts, which the library loads too, this may use Linux's APIs.

import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { stepsAfter } from "../format.ts";
import { hardLinkCache } from "./11-hard-link-cache.ts";
import type { MigratedDir } from "./step.ts";
import { steps } from "./steps.ts";

/** The steps for a machine's own files, outside the data directory. */
const machineSteps = [hardLinkCache];

/** Call it at a start, before any component runs. */
export async function migrateFiles(record: ClusterFile, dir: MigratedDir): Promise<void> {
  for (const step of stepsAfter([...steps, ...machineSteps], record.format))
    await step.files?.(record, dir);
}
