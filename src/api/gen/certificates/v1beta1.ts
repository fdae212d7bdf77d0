// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as certificatesV1 from "../certificates/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

/** CA certificates that every authenticated user can read, and that pods can mount. */
export interface ClusterTrustBundle {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: certificatesV1.ClusterTrustBundleSpec;
}

/** A list of ClusterTrustBundle objects. */
export interface ClusterTrustBundleList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ClusterTrustBundle[];
}
