// The scheduling framework's extension points, for custom plugins.
import type * as core from "../../api/gen/core/v1.ts";
import type { ApiTransport } from "../../client/transport.ts";

/** A node with its bound and assumed pods (upstream's NodeInfo). */
export interface NodeState {
  readonly node: core.Node;
  readonly pods: readonly core.Pod[];
}

/** One attempt to find a node for a pod. */
export interface Attempt {
  readonly pod: core.Pod;
  /**
   * Data that plugins pass between extension points, each under its own key (upstream's
   * CycleState).
   */
  readonly state: Map<unknown, unknown>;
}

/** A filter's rejection of a node. */
export interface Refused {
  reason: string;
  /** Whether preempting pods of lower priority could make the node feasible. Default: false. */
  resolvable?: boolean;
}

/** A cluster event that may make pods schedulable. */
export interface Change {
  resource:
    | "node"
    | "pod"
    | "claim"
    | "volume"
    | "namespace"
    | "resourceclaim"
    | "deviceclass"
    | "resourceslice"
    | "*";
}

/**
 * A plugin implements the methods of the extension points that it uses. Pods pass through the
 * scheduling cycle, up to `reserve`, one at a time. From `permit` on, a plugin may block while
 * other pods are scheduled.
 */
export interface SchedulerPlugin {
  /**
   * Returns a reason to keep the pod out of the active queue. Called again when the pod or the
   * cluster changes.
   */
  preEnqueue?(pod: core.Pod): string | undefined;
  /**
   * Whether `a` is scheduled before `b`. `since` is when a pod entered the queue, in milliseconds.
   */
  queueSort?(a: { pod: core.Pod; since: number }, b: { pod: core.Pod; since: number }): boolean;
  /** Runs once per attempt, before `filter`. Returns a reason to reject all nodes. */
  preFilter?(attempt: Attempt): string | undefined | Promise<string | undefined>;
  /** Does any asynchronous work that `filter` needs for this node. */
  beforeFilter?(attempt: Attempt, nodeState: NodeState): Promise<void> | undefined;
  /** Returns a reason to reject the node, or undefined if it is feasible. */
  filter?(attempt: Attempt, nodeState: NodeState): string | Refused | undefined;
  /**
   * Runs if no node is feasible, and may try to change that. Its result is added to the pod's
   * event.
   */
  postFilter?(
    attempt: Attempt,
    refused: ReadonlyMap<string, string>,
  ): string | undefined | Promise<string | undefined>;
  /** Runs once with the feasible nodes, before `score`. */
  preScore?(attempt: Attempt, feasible: readonly NodeState[]): void;
  /**
   * Scores a feasible node from 0 to 100. Any number is allowed if the plugin implements
   * `normalize`.
   */
  score?(attempt: Attempt, nodeState: NodeState): number;
  /** Maps the feasible nodes' scores into the range from 0 to 100. */
  normalize?(attempt: Attempt, scores: readonly number[]): number[];
  /** Runs when the node is chosen. Returns a reason to reject the pod. */
  reserve?(attempt: Attempt, node: string): string | undefined;
  /** Undoes `reserve`: the pod was not bound. */
  unreserve?(attempt: Attempt, node: string): void;
  /** Delays the binding until it resolves. Returns a reason to reject the pod. */
  permit?(attempt: Attempt, node: string): string | undefined | Promise<string | undefined>;
  /** Runs before the binding. Throwing fails the attempt. */
  preBind?(attempt: Attempt, node: string): Promise<void>;
  /** Binds the pod. Returns false to leave the binding to the next plugin. */
  bind?(attempt: Attempt, node: string): Promise<boolean>;
  postBind?(attempt: Attempt, node: string): void;
  /**
   * A queueing hint: whether the change may help a pod that this plugin rejected. By default, every
   * change may.
   */
  helps?(pod: core.Pod, change: Change): boolean;
}

/** A plugin's access to the cluster. */
export interface Handle {
  readonly transport: ApiTransport;
  nodes(): Iterable<NodeState>;
}

/**
 * Creates a plugin once per profile. Configurations refer to it by `name`.
 *
 * ```ts
 * const plugin: PluginFactory = {
 *   name: "NoSpot",
 *   create: () => ({ filter: (_, { node }) => (node.metadata.labels?.spot ? "node(s) were spot instances" : undefined) }),
 * };
 * ```
 */
export interface PluginFactory {
  readonly name: string;
  /** `args` comes from the profile's `pluginConfig`. Throw if it is invalid. */
  create(args: unknown, handle: Handle): SchedulerPlugin;
}
