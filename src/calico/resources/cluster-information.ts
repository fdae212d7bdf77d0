// What Calico's tools ask of a cluster first: that it is one, and may be read.
import { definition, flag, object, text } from "./schema.ts";

export const clusterInformationDefinition = definition(
  "ClusterInformation",
  object({
    clusterGUID: text(),
    clusterType: text(),
    calicoVersion: text(),
    variant: text(),
    // While it is false, upstream's components wait for somebody who moves the data. Nothing here does.
    datastoreReady: { ...flag, enum: [true] },
  }),
  { optionalSpec: true },
);
