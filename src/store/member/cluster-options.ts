// The options that describe a member's cluster.
import type { PeerOptions } from "../peer/transport.ts";
import type { StoreSettings } from "./settings.ts";

export interface ClusterOptions extends Partial<StoreSettings> {
  /** Where other members reach this one. Default http://localhost:2380, as etcd's. */
  peerUrls?: readonly string[];
  /** NAME=URL,…; this member alone by default. */
  initialCluster?: string;
  /** "existing" joins one that this member has been added to. Default "new". */
  initialClusterState?: "new" | "existing";
  /** How it listens for other members; by default it does not. */
  peer?: PeerOptions;
  /** Compare with the others before serving anything. Default false, as etcd's. */
  initialCorruptCheck?: boolean;
}

export const DEFAULT_PEER_URL = "http://localhost:2380";
