// The node lifecycle controller: checks all nodes' heartbeats every few seconds. It also syncs each
// node when it changes, so that a node that becomes ready loses its taints without delay.
import type * as coordinationV1 from "../../api/gen/coordination/v1.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { areNodesSteady } from "../../api/rules/simulated.ts";
import { isConflict, isNotFound } from "../../api/status.ts";
import { leases, nodes, pods } from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  executeAll,
  queueOptions,
} from "../framework/context.ts";
import { Failures } from "../framework/failures.ts";
import { podsByNode } from "../framework/pods-by-node.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { event, type Write } from "../framework/write.ts";
import { type NodeHealth, readiness, updateNodeHealth, zoneOf } from "./core.ts";
import {
  countNode,
  type EvictionLimiter,
  isOverdue,
  monitorNodeHealth,
  type NodeMonitorState,
  type NodePlan,
  rateOfZone,
  type Zones,
} from "./monitor.ts";
import { MonitorTime } from "./time.ts";

export function nodeLifecycleController(
  ctx: ControllerContext,
  settings: ManagerSettings,
): Controller {
  const sink = ctx.events("node-controller");
  const all = ctx.informers.for(nodes);
  const allPods = ctx.informers.for(pods).addIndex(podsByNode.name, podsByNode.values);
  const nodeLeases = ctx.informers.for<coordinationV1.Lease>(leases, {
    namespace: "kube-node-lease",
  });
  const states = new Map<string, Omit<NodeMonitorState, "limiter">>();
  /** The eviction rate limiters, by zone. */
  const zoneLimiters = new Map<string, EvictionLimiter>();

  const zones: Zones = new Map();
  /** The nodes that the last periodic check found unready, and that still are. */
  const unreadyAtCheck = new Set<string>();

  const time = new MonitorTime(ctx.clock);
  const now = () => time.now();
  const renewTime = (name: string) =>
    nodeLeases.lister.get(`kube-node-lease/${name}`)?.spec.renewTime;

  /**
   * Records a heartbeat immediately, so that time spent in the work queue does not affect the
   * heartbeat's timestamp.
   */
  const recordHeartbeat = (node: coreV1.Node): NodeHealth => {
    const name = node.metadata.name ?? "";
    const before = states.get(name);
    const health = updateNodeHealth(before?.health, node, renewTime(name), now());
    states.set(name, { evictionAllowed: before?.evictionAllowed ?? false, health });
    return health;
  };

  /**
   * Checks the cached Lease against the API server. A lagging watch would make every node seem
   * unreachable, and evict its pods.
   */
  async function isLeaseStale(name: string): Promise<boolean> {
    if (!ctx.gates.enabled("NodeControllerLeaseCircuitBreaker")) return false;
    const known = states.get(name)?.health?.lease;
    try {
      const { spec } = await ctx.transport.get<coordinationV1.Lease>({
        ...leases,
        namespace: "kube-node-lease",
        name,
      });
      return (spec.renewTime ?? "") !== known;
    } catch (error) {
      if (!isNotFound(error)) throw error;
      return false;
    }
  }

  async function reconcile(name: string): Promise<Outcome> {
    const node = all.lister.get(name);
    if (!node) {
      states.delete(name);
      return;
    }
    const zone = zoneOf(node);
    const before = {
      evictionAllowed: false,
      health: undefined,
      ...states.get(name),
      limiter: zoneLimiters.get(zone),
    };
    const next = monitorNodeHealth(
      before,
      {
        node,
        renewTime: renewTime(name),
        monotonicTime: now(),
        wallTime: ctx.clock.now(),
        zones,
        wasUnreadyAtCheck: unreadyAtCheck.has(name),
        podsOfNode: () => allPods.lister.byIndex(podsByNode.name, name),
      },
      settings,
    );
    const { limiter, ...state } = next.state;
    states.set(name, state);
    if (limiter) zoneLimiters.set(zone, limiter);
    if (next.marksUnreachable && (await isLeaseStale(name))) return;
    const failures = new Failures();
    const outcome = await failures.attempt(() => writeToNode(next, zone));
    await Promise.all(next.podWrites.map((writes) => failures.attempt(() => writeToPod(writes))));
    failures.throwFirst();
    return outcome;
  }

  async function writeToNode(plan: NodePlan, zone: string): Promise<Outcome> {
    try {
      await executeAll(ctx.transport, sink, plan.writes);
    } catch (error) {
      if (isNotFound(error)) return;
      if (isConflict(error)) return { requeueAfter: 10 };
      throw error;
    }
    if (plan.startsEviction) ctx.controllerMetrics?.nodeEvictions.inc(1, { zone });
    return plan.requeueAfter === undefined ? undefined : { requeueAfter: plan.requeueAfter };
  }

  async function writeToPod(writes: readonly Write[]): Promise<void> {
    try {
      await executeAll(ctx.transport, sink, writes);
    } catch (error) {
      // The pod was deleted, or its kubelet is reporting again.
      if (!isNotFound(error) && !isConflict(error)) throw error;
    }
  }

  const queue = new WorkQueue("node_lifecycle_controller", reconcile, {
    ...queueOptions(ctx, 8),
    isPeriodic: true,
  });

  /** A ready node that sends heartbeats needs a sync only when it changes. */
  function checkNodes(): void {
    for (const node of all.lister.list()) {
      const health = recordHeartbeat(node);
      const name = node.metadata.name ?? "";
      if (readiness(node) !== "True") unreadyAtCheck.add(name);
      if (unreadyAtCheck.has(name) || isOverdue(health, now(), settings)) queue.add(name);
    }
  }

  const isIdle = (since: number): boolean =>
    areNodesSteady(all.lister.list(), (name) => Date.parse(renewTime(name) ?? "") >= since);

  const stoppedZones = (): string[] =>
    [...zones.keys()].filter((zone) => rateOfZone(zones, zone, settings) === 0);

  const recordEvent = (node: coreV1.Node, reason: string, message: string) =>
    void execute(
      ctx.transport,
      sink,
      event(nodes, node, "Normal", reason, `Node ${node.metadata.name} ${message}`),
    );
  all.on({
    add: (node) => {
      const name = node.metadata.name ?? "";
      countNode(zones, node, 1);
      recordHeartbeat(node);
      queue.add(name);
      ctx.controllerMetrics?.nodeEvictions.inc(0, { zone: zoneOf(node) });
      recordEvent(node, "RegisteredNode", `event: Registered Node ${name} in Controller`);
    },
    update: (before, after) => {
      const hasReturned = readiness(before) !== "True" && readiness(after) === "True";
      const stopped = hasReturned ? stoppedZones() : [];
      countNode(zones, before, -1);
      countNode(zones, after, 1);
      // Evictions resume with an empty bucket, which gives the other nodes time to return too.
      for (const zone of stopped)
        zoneLimiters.set(zone, {
          rate: rateOfZone(zones, zone, settings),
          tokens: 0,
          updatedAt: now(),
        });
      recordHeartbeat(after);
      if (readiness(after) === "True") unreadyAtCheck.delete(after.metadata.name ?? "");
      if (readiness(before) === "True" && readiness(after) === "Unknown")
        recordEvent(after, "NodeNotReady", "status is now: NodeNotReady");
      queue.add(after.metadata.name ?? "");
    },
    delete: (node) => {
      const name = node.metadata.name ?? "";
      countNode(zones, node, -1);
      unreadyAtCheck.delete(name);
      queue.add(name);
      recordEvent(node, "RemovingNode", `event: Removing Node ${name} from Controller`);
    },
  });

  return {
    start() {
      time.every(settings.nodeMonitorPeriod, checkNodes, { isIdle });
      queue.start();
    },
    stop() {
      time.stop();
      return queue.stop();
    },
  };
}
