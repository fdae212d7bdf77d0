// Explanations of scheduling and network policy decisions. The implementations are injected by
// src/components/apiserver/explainers.ts.
import type { Pod } from "../../api/gen/core/v1.ts";
import type { BlockedPort, Connection, Reachability } from "../../api/rules/connection.ts";
import type { Health } from "../../api/rules/leases.ts";
import type { ApiTransport } from "../../client/transport.ts";

export interface SchedulingExplanation {
  /** "namespace/name" */
  pod: string;
  schedulerName: string;
  /** The filter plugins, in execution order. */
  filters: string[];
  /** Why the pod was rejected before any node was evaluated. */
  nowhere: string | undefined;
  /** How much each plugin's score counts. */
  weights: Record<string, number>;
  /** Sorted by score, with infeasible nodes last. */
  nodes: {
    name: string;
    /** Whether the pod is bound to this node. */
    current: boolean;
    /** The filter plugins that rejected this node. */
    refused: { plugin: string; reason: string }[];
    scores: Record<string, number>;
    total: number | undefined;
  }[];
}

/**
 * Explainers read through the transport, with the caller's permissions, and throw its StatusErrors.
 */
export interface Explainers {
  /** Unlike the others, it reads with the cluster's own permissions. */
  health?: (() => Promise<ClusterHealth>) | undefined;
  /** Whether the cluster has kubun's default pod network, which leaves no mark on a Node. */
  hasBridgeNetwork?: boolean;
  scheduling(api: ApiTransport, pod: Pod): Promise<SchedulingExplanation>;
  reachability(api: ApiTransport, connection: Connection): Promise<Reachability>;
  blockedPorts(api: ApiTransport, namespace: string): Promise<BlockedPort[]>;
}

export interface ComponentHealth extends Health {
  name: string;
  /** The node or host that it runs on, or "". */
  node: string;
}

export interface ClusterHealth {
  ready: boolean;
  components: ComponentHealth[];
  problems: Record<"code" | "severity" | "message" | "remedy", string>[];
}
