// These defaults changed after 0.9.0 on purpose, also for existing clusters, so nothing is converted.
import { isAddonEnabled } from "../../cluster/model/spec.ts";
import type { ClusterMigration } from "./step.ts";

export const saferDefaults: ClusterMigration = {
  format: 10,
  formerDefaults: (record) => ({
    // A named cluster has recorded its address, and an isolated one was on loopback.
    ...(record.runtime !== "none" && !record.isolateNodes && { bindAddress: "0.0.0.0" }),
    ...(record.backupSchedule &&
      isAddonEnabled(record, "backups") && { backupVolumes: false, backupImages: false }),
    ...(Boolean(record.simulatedNodes) && { strictNodes: false }),
    ...(Boolean(record.simulatedNodes) &&
      record.runtime === "none" && { skipSimulatedWebhooks: true }),
  }),
};
