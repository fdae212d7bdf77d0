// The ClusterInformation CRD. Calico's tools read it first, to check that the datastore is ready.
import { clusterScopedCrd, flag, object, text } from "./schema.ts";

export const clusterInformationDefinition = clusterScopedCrd(
  "ClusterInformation",
  object({
    clusterGUID: text(),
    clusterType: text(),
    calicoVersion: text(),
    variant: text(),
    // Upstream sets this field to false during a datastore migration, which is not supported.
    datastoreReady: { ...flag, enum: [true] },
  }),
  { optionalSpec: true, shortNames: ["clusterinfo", "clusterinfos"] },
);
