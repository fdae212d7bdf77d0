// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as metaV1 from "../meta/v1.ts";

export type CoordinatedLeaseStrategy = "OldestEmulationVersion" | (string & {});

/** A lock with an expiry, used for leader election and node heartbeats. */
export interface Lease {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The holder and the times. */
  spec: LeaseSpec;
}

/** Who holds a Lease, and until when. */
export interface LeaseSpec {
  /** The current holder. */
  holderIdentity?: string;
  /** How long others wait after the last renewal before they take over. */
  leaseDurationSeconds?: number;
  /** When the holder got the Lease. */
  acquireTime?: string;
  /** When the holder last renewed it. */
  renewTime?: string;
  /** How often the holder has changed. */
  leaseTransitions?: number;
  /** How coordinated leader election picks the holder, such as OldestEmulationVersion. Needs the feature gate CoordinatedLeaderElection (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  strategy?: CoordinatedLeaseStrategy;
  /** Asks the holder to give way to this candidate. Needs strategy. Needs the feature gate CoordinatedLeaderElection (off by default). Otherwise, the API server silently drops the field when it is first set. kubun does not implement this feature. */
  preferredHolder?: string;
}

/** A list of Lease objects. */
export interface LeaseList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: Lease[];
}
