import type { Network } from "../../../api/rules/ip.ts";
import type { BfdInterface } from "../../bfd/interfaces.ts";
import type { Attributes } from "../model/attributes.ts";
import type { Family } from "../model/family.ts";
import type { Filter } from "../policy/filter.ts";

export interface NeighborConfig {
  /** Shown in logs and on the control socket. */
  name: string;
  /** The peer's address: 4 or 16 bytes. */
  address: Uint8Array;
  /** Undefined accepts any AS other than the local one. */
  remoteAs?: number;
  /** Overrides the speaker's AS. */
  localAs?: number;
  families: readonly Family[];
  passive: boolean;
  /** Milliseconds after which a passive session stops waiting and connects to the peer itself. */
  passiveTime?: number;
  /** This and the following timers are in milliseconds. */
  holdTime: number;
  keepaliveTime?: number;
  connectRetryTime: number;
  delayOpenTime: number;
  idleHoldTime: readonly [first: number, max: number];
  /** The graceful restart time in seconds. 0 disables it. */
  restartTime: number;
  /** Whether the peer is a route reflector client. */
  isReflectorClient: boolean;
  nextHop: "auto" | "self" | "keep";
  allowedLocalAs: number;
  /** Exchange all paths to a prefix, not only the best. */
  addPaths: boolean;
  /**
   * The session is reset if the peer advertises more than this many routes in one address family.
   */
  maxPrefixes?: number;
  /** The import and export filters, indexed by family. */
  import: readonly [Filter, Filter];
  export: readonly [Filter, Filter];
}

export interface Transport {
  address: Uint8Array;
  port: number;
  /** The source address of the connection. If it is unset, the kernel chooses the address. */
  source?: Uint8Array;
  password?: string;
  /** The maximum hop count, for TTL security. */
  hops?: number;
  /**
   * Enables BFD if the peer is directly connected, with the first matching interface's timers or
   * the defaults.
   */
  bfd?: readonly BfdInterface[];
}

/** A locally originated route. */
export interface OriginatedRoute {
  network: Network;
  attributes: Attributes;
}

export interface SpeakerConfig {
  as: number;
  /** The BGP Identifier, usually one of the host's IPv4 addresses. */
  identifier: number;
  clusterId: number;
  /** The addresses that this host advertises as the next hop, indexed by family. */
  addresses: readonly [Uint8Array | undefined, Uint8Array | undefined];
  /** The default kernel priority, by family. */
  priority: readonly [number, number];
  /** The maximum number of ECMP gateways. */
  maxPaths: number;
  neighbors: readonly NeighborConfig[];
  routes: readonly OriginatedRoute[];
  /** Networks whose routes another component programs. */
  fibExcludedCidrs: readonly Network[];
}
