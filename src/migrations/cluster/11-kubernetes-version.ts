// Up to 0.9.0, a cluster recorded its Kubernetes version only if it had a name or the user chose one.
import { UNRECORDED_VERSION } from "../../api/version.ts";
import type { ClusterMigration } from "./step.ts";

export const kubernetesVersion: ClusterMigration = {
  format: 11,
  // A worker follows the version of its cluster.
  settings: (saved, { worker }) =>
    worker ? {} : { kubernetesVersion: saved.kubernetesVersion ?? UNRECORDED_VERSION },
};
