// One look at a node: what is remembered of it, and what is written because of
// what it said or did not say (k8s.io/kubernetes/pkg/controller/nodelifecycle).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { timestamp } from "../../api/rules/time.ts";
import { nodes, pods } from "../../client/resources.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { event, patch, updateStatus, type Write } from "../framework/write.ts";
import {
  conditionOf,
  evictionRate,
  type Heard,
  hasSpoken,
  hear,
  nextTaints,
  olderLabels,
  readiness,
  silenced,
  zoneOf,
  zoneState,
} from "./core.ts";

/** How many nodes of a zone may be evicted from now: a token bucket of one. */
export interface Budget {
  /** Tokens a second. */
  readonly rate: number;
  readonly tokens: number;
  /** When that was so. */
  readonly at: number;
}

export interface State {
  readonly heard: Heard | undefined;
  /** Whether the rate limit has let the node's NoExecute taint through, which counts until the node is ready again. */
  readonly released: boolean;
  /** Of the node's zone. */
  readonly budget: Budget | undefined;
}

/** What there is to decide by. Lists are asked for only when the node is not ready. */
export interface Seen {
  readonly node: coreV1.Node;
  /** Of its lease. */
  readonly renewTime: string | undefined;
  /** Milliseconds of a clock that neither jumps nor counts what this process slept through. */
  readonly now: number;
  /** For what is written, in milliseconds since the epoch. */
  readonly time: number;
  readonly allNodes: () => readonly coreV1.Node[];
  readonly podsOfNode: () => readonly coreV1.Pod[];
}

export interface Step {
  readonly state: State;
  /** In their order. */
  readonly writes: readonly Write[];
  /** The writes declare the node unreachable. */
  readonly silences?: true;
  /** What follows for each pod of the node, side by side. */
  readonly podWrites: readonly (readonly Write[])[];
}

type Settings = Pick<ManagerSettings, "nodeMonitorGracePeriod" | "nodeStartupGracePeriod" | "nodeEvictionRate">;

/** Nodes of each zone that are ready, and that are not. */
function countZones(all: readonly coreV1.Node[]): ReadonlyMap<string, { ready: number; notReady: number }> {
  const zones = new Map<string, { ready: number; notReady: number }>();
  for (const node of all) {
    if (node.metadata.labels?.["node.kubernetes.io/exclude-disruption"] !== undefined) continue;
    const zone = zoneOf(node);
    const counts = zones.get(zone) ?? { ready: 0, notReady: 0 };
    counts[readiness(node) === "True" ? "ready" : "notReady"]++;
    zones.set(zone, counts);
  }
  return zones;
}

/** Takes a token if there is one. A new rate begins with a full bucket. */
function take(budget: Budget | undefined, rate: number, now: number): { taken: boolean; budget: Budget } {
  const tokens = budget?.rate === rate ? Math.min(1, budget.tokens + ((now - budget.at) / 1000) * rate) : 1;
  const taken = tokens >= 1;
  return { taken, budget: { rate, tokens: taken ? tokens - 1 : tokens, at: now } };
}

/** Whether a node that is not ready may lose its pods: from now on, not yet, or not at all. */
function mayEvict(state: State, seen: Seen, usualRate: number): { evict: "now" | "later" | "never"; state: State } {
  const never = { evict: "never", state: { ...state, released: false } } as const;
  if (readiness(seen.node) === "True") return never;
  const zones = countZones(seen.allNodes());
  // Where nothing at all is ready it is more likely this process that is cut off, and there is nowhere to go.
  if ([...zones.values()].every((z) => zoneState(z.ready, z.notReady) === "FullDisruption")) return never;
  const { ready, notReady } = zones.get(zoneOf(seen.node)) ?? { ready: 0, notReady: 1 };
  const size = ready + notReady;
  if (state.released) return { evict: "now", state };
  const rate = evictionRate(zoneState(ready, notReady), size, usualRate);
  if (rate === 0) return { evict: "later", state };
  // The last of a zone of one is not worth a limit; the first of many passes at once.
  if (size === 1) return { evict: "now", state: { ...state, released: true } };
  const { taken, budget } = take(state.budget, rate, seen.now);
  return { evict: taken ? "now" : "later", state: { ...state, released: taken, budget } };
}

/** Takes a pod of a node that has gone silent out of Services. */
function unready(pod: coreV1.Pod, time: number): Write[] {
  const conditions = [{ type: "Ready", status: "False", lastTransitionTime: timestamp(time) }];
  return [
    patch(pods, pod, "strategic", { metadata: { uid: pod.metadata.uid }, status: { conditions } }, "status"),
    event(pods, pod, "Warning", "NodeNotReady", "Node is not ready"),
  ];
}

export function step(before: State, seen: Seen, settings: Settings): Step {
  const { node, now, time } = seen;
  const heard = hear(before.heard, node, seen.renewTime, now);
  const patience = hasSpoken(heard) ? settings.nodeMonitorGracePeriod : settings.nodeStartupGracePeriod;
  const conditions = now - heard.at > patience ? silenced(node, time) : undefined;
  // The rest follows from the conditions, at the look that they cause.
  if (conditions)
    return {
      state: { ...before, heard },
      writes: [updateStatus(nodes, { ...node, status: { ...node.status, conditions } })],
      silences: true,
      podWrites: [],
    };
  const { evict, state } = mayEvict({ ...before, heard }, seen, settings.nodeEvictionRate);
  const taints = nextTaints(node, evict, time);
  const labels = olderLabels(node);
  // By its version, as the list of taints has no other guard against another's write.
  const body = {
    metadata: { resourceVersion: node.metadata.resourceVersion, ...(labels ? { labels } : {}) },
    ...(taints ? { spec: { taints: taints.length ? taints : null } } : {}),
  };
  // A kubelet that says itself that the node is not ready still knows how its pods are.
  const lost =
    conditionOf(node, "Ready")?.status === "Unknown"
      ? seen.podsOfNode().filter((p) => !isTerminal(p) && condition(p, "Ready")?.status === "True")
      : [];
  return { state, writes: taints || labels ? [patch(nodes, node, "merge", body)] : [], podWrites: lost.map((pod) => unready(pod, time)) };
}
