// The options that describe a member's cluster.
import type { PeerOptions } from "../peer/transport.ts";
import type { StoreSettings } from "./settings.ts";

export interface ClusterOptions extends Partial<StoreSettings> {
  /** Where other members reach this one. Default http://localhost:2380, as etcd's. */
  peerUrls?: readonly string[];
  /** The initial members as NAME=URL,…. The default is this member alone. */
  initialCluster?: string;
  /** "existing" joins a running cluster to which this member has been added. Default "new". */
  initialClusterState?: "new" | "existing";
  /** The peer listener and its TLS settings. By default, the member does not listen for peers. */
  peer?: PeerOptions;
  /** Compare KV hashes with the peers before serving clients. Default false, as in etcd. */
  initialCorruptCheck?: boolean;
}

export const DEFAULT_PEER_URL = "http://localhost:2380";
