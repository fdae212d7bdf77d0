// The interface between the sync loop and a proxy mode. Upstream calls a mode's code a proxier.
import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import type { Settings } from "../api/options/settings.ts";
import type { PodPools } from "../network/pod-pools.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock } from "../platform/time/clock.ts";
import type { Metrics } from "./metrics.ts";
import type { proxyOptions } from "./settings.ts";
import type { SharedPorts } from "./shared-ports.ts";
import type { ServiceNetworks } from "./table.ts";
import type { LocalNode } from "./topology.ts";

/** What a proxy needs to know about its node's network. */
export interface NetworkOptions {
  /** Name of the nftables tables, of families ip and ip6. */
  tableName: string;
  /** Traffic that leaves these CIDRs, or reaches a cluster IP from outside them, is masqueraded. */
  podCidrs: readonly string[];
  /** Further CIDRs of pods, whose egress the pod network masquerades. For the nftables mode. */
  pools?: Pick<PodPools, "cidrs" | "onChange"> | undefined;
  /**
   * The pattern of local pods' interfaces. Such a pod keeps its address through a cluster IP even
   * if its pool is not known, because policies depend on that.
   */
  podLinks?: string | undefined;
  /**
   * The pod CIDRs whose egress the proxy masquerades. The pod network handles the others. Default:
   * all.
   */
  masqueradeCidrs?: readonly string[];
  /**
   * The entries of `podCidrs` that contain worker nodes routed through this host. Services treat
   * these nodes as external clients.
   */
  hostCidrs?: readonly string[];
  /**
   * Other nodes whose packets arrive with a source address that is not their node IP. Endpoints that
   * see their client's address get the node IP. For the nftables mode.
   */
  neighbors?: readonly { source: string; nodeIP: string }[] | undefined;
  /** Other CIDRs of the cluster's nodes. The userspace mode does not masquerade traffic to them. */
  nodeCidrs?: readonly string[];
  /**
   * Sets a sysctl ("net/ipv4/conf/all/route_localnet"). The caller is responsible for restoring the
   * old value. If this callback is given, NodePorts are served on 127.0.0.1 as well.
   */
  setSysctl?: (key: string, value: string) => void;
  /** Set if nothing would keep route_localnet from opening 127.0.0.1 while nftables are flushed. */
  avoidsRouteLocalnet?: boolean;
  /** Where the userspace mode records the clients of the built-in gateway's Services. */
  clientRecordDir?: string | undefined;
  /** Where the userspace mode keeps session affinity and UDP flows across restarts. */
  sessionFile?: string | undefined;
  /** A command prefix for nft, conntrack and ip, such as ["ip", "netns", "exec", NAME]. */
  commandPrefix?: readonly string[];
}

export interface SyncLoop {
  /** The number of syncs that have started. */
  count(): number;
  /** The sync in progress. */
  running(): Promise<void> | undefined;
  /** Runs a sync now. None may be in progress. */
  run(): Promise<void>;
  /** Schedules a sync, subject to the rate limit. */
  request(): void;
}

export interface ProxierOptions extends NetworkOptions, Settings<typeof proxyOptions> {
  gates: FeatureGates;
  loop: SyncLoop;
  sharedPorts: SharedPorts | undefined;
  /** Logs a problem of the Service with this key, and records it as an Event. */
  warn(key: string, reason: string, message: string): void;
  metrics: Metrics;
  clock: Clock;
  log: Logger;
}

export interface Proxier {
  /** After `prepare`: whether the cluster's connections need the machine's conntrack timeouts changed. */
  readonly lacksOwnTimeouts?: boolean;
  /** What a sync changes, for messages. */
  readonly subject: string;
  /** Adapts to the machine. Called before the first sync. */
  prepare(): Promise<void>;
  /** Starts watching for changes by other programs. Called after the first sync. */
  start(): void;
  /** @param nodeIPs the node's InternalIPs */
  setNetworks(networks: ServiceNetworks, nodeIPs: readonly string[] | undefined): void;
  /** Updates a Service, or removes it if `service` is undefined. */
  set(
    key: string,
    service: coreV1.Service | undefined,
    slices: readonly discoveryV1.EndpointSlice[],
    localNode: LocalNode,
  ): void;
  /** Puts the changes into effect. After a failure, the next call repeats them. */
  apply(): Promise<void>;
  /** Makes UDP flows leave removed endpoints, where `apply` does not. */
  clearStaleFlows?(): Promise<void>;
  /** Repairs changes by other programs. */
  resync(): Promise<void>;
  /** Waits for the sync in progress. */
  stop(): Promise<void>;
}
