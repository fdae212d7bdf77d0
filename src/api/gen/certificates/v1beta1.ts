// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as certificatesV1 from "../certificates/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

export interface ClusterTrustBundle {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ObjectMeta;
  spec: certificatesV1.ClusterTrustBundleSpec;
}

export interface ClusterTrustBundleList {
  apiVersion?: string;
  kind?: string;
  metadata: metaV1.ListMeta;
  items: ClusterTrustBundle[];
}
