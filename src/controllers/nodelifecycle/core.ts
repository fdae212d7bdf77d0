// Derives a node's health, conditions and taints from its heartbeats
// (k8s.io/kubernetes/pkg/controller/nodelifecycle).

import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { timestamp } from "../../api/rules/time.ts";
import { nodeTaints, REGION_LABEL, ZONE_LABEL } from "../../api/rules/well-known.ts";
import type { ManagerSettings } from "../framework/settings.ts";

type Node = coreV1.Node;
type Taint = coreV1.Taint;
type Condition = coreV1.NodeCondition;

/** The NoSchedule taint for each condition and status. */
const conditionTaints: readonly [type: string, status: string, key: string][] = [
  ["Ready", "False", nodeTaints.notReady],
  ["Ready", "Unknown", nodeTaints.unreachable],
  ["MemoryPressure", "True", nodeTaints.memory],
  ["DiskPressure", "True", nodeTaints.disk],
  ["NetworkUnavailable", "True", nodeTaints.network],
  ["PIDPressure", "True", nodeTaints.pid],
];
const managedTaintKeys: ReadonlySet<string> = new Set(Object.values(nodeTaints));

export const conditionOf = (node: Node, type: string): Condition | undefined =>
  node.status?.conditions?.find((c) => c.type === type);
export const readiness = (node: Node): "True" | "False" | "Unknown" =>
  (conditionOf(node, "Ready")?.status as "True" | "False" | undefined) ?? "Unknown";

/** A node's last heartbeat. `lastHeartbeatAt` is measured by this controller's clock. */
export interface NodeHealth {
  lastHeartbeatAt: number;
  /** A change of `status` or `lease` counts as a heartbeat. */
  status: string;
  lease: string;
}

/** Updates the record from the node's Ready condition and its Lease's renewTime. */
export function updateNodeHealth(
  before: NodeHealth | undefined,
  node: Node,
  renewTime: string | undefined,
  now: number,
): NodeHealth {
  const ready = conditionOf(node, "Ready");
  const status = ready
    ? `${ready.status} ${ready.lastHeartbeatTime} ${ready.lastTransitionTime}`
    : "";
  const lease = renewTime ?? "";
  if (!before) {
    // For a node that has never reported, the grace period starts at its creation.
    // The monitor's time can be behind the wall clock.
    const createdAt = Math.min(Date.parse(node.metadata.creationTimestamp ?? "") || now, now);
    const lastHeartbeatAt = ready || lease ? now : createdAt;
    return { lastHeartbeatAt, status, lease };
  }
  // This controller's own change to Unknown is not a heartbeat.
  const hasNewStatus = status !== before.status && ready?.status !== "Unknown";
  const hasHeartbeat = hasNewStatus || (lease !== "" && lease !== before.lease);
  return { lastHeartbeatAt: hasHeartbeat ? now : before.lastHeartbeatAt, status, lease };
}

export const hasReported = ({ status }: NodeHealth): boolean => status !== "";

const kubeletConditions = ["Ready", "MemoryPressure", "DiskPressure", "PIDPressure"];

/**
 * Sets the conditions of an unresponsive node to Unknown. Returns undefined if Ready already is.
 */
export function unknownConditions(node: Node, now: number): Condition[] | undefined {
  if (conditionOf(node, "Ready")?.status === "Unknown") return undefined;
  const time = timestamp(now);
  const next = [...(node.status?.conditions ?? [])];
  for (const type of kubeletConditions) {
    const at = next.findIndex((c) => c.type === type);
    const current = next[at];
    if (!current) {
      next.push({
        type: type as Condition["type"],
        status: "Unknown",
        reason: "NodeStatusNeverUpdated",
        message: "Kubelet never posted node status.",
        lastHeartbeatTime: node.metadata.creationTimestamp,
        lastTransitionTime: time,
      });
    } else if (current.status !== "Unknown") {
      next[at] = {
        ...current,
        status: "Unknown",
        reason: "NodeStatusUnknown",
        message: "Kubelet stopped posting node status.",
        lastTransitionTime: time,
      };
    }
  }
  return next;
}

/**
 * Returns the node's new taints, or undefined if they are up to date.
 * @param evict Whether an unready node's NoExecute taint is added ("now"), only kept ("later"), or
 *   removed ("never").
 */
export function nextTaints(
  node: Node,
  evict: "now" | "later" | "never",
  now: number,
): Taint[] | undefined {
  const current = node.spec?.taints ?? [];
  const desired: Taint[] = [];
  for (const [type, status, key] of conditionTaints)
    if (conditionOf(node, type)?.status === status) desired.push({ key, effect: "NoSchedule" });
  if (node.spec?.unschedulable)
    desired.push({ key: nodeTaints.unschedulable, effect: "NoSchedule" });
  const ready = conditionOf(node, "Ready")?.status;
  const key =
    ready === "False"
      ? nodeTaints.notReady
      : ready === "Unknown"
        ? nodeTaints.unreachable
        : undefined;
  if (key) {
    const other = key === nodeTaints.notReady ? nodeTaints.unreachable : nodeTaints.notReady;
    const hasNoExecuteTaint = current.some(
      (t) => t.effect === "NoExecute" && (t.key === key || t.key === other),
    );
    if (evict === "now" || (evict === "later" && hasNoExecuteTaint))
      desired.push({ key, effect: "NoExecute" });
  }
  const managed = (t: Taint) =>
    managedTaintKeys.has(t.key) &&
    (t.effect === "NoSchedule" || (t.effect === "NoExecute" && isReadiness(t.key)));
  const kept = current.filter((t) => {
    if (!managed(t)) return true;
    // The not-ready taint from the node's registration stays until its first status report.
    if (ready === undefined && t.key === nodeTaints.notReady && t.effect === "NoSchedule")
      return true;
    return desired.some((w) => w.key === t.key && w.effect === t.effect);
  });
  const added = desired
    .filter((w) => !current.some((t) => t.key === w.key && t.effect === w.effect))
    .map((w): Taint => ({ ...w, timeAdded: timestamp(now) }));
  const next = [...kept, ...added];
  return deepEqual(next, current) ? undefined : next;
}

const isReadiness = (key: string) => key === nodeTaints.notReady || key === nodeTaints.unreachable;

export type EvictionSettings = Pick<
  ManagerSettings,
  | "nodeEvictionRate"
  | "secondaryNodeEvictionRate"
  | "largeClusterSizeThreshold"
  | "unhealthyZoneThreshold"
>;

export type ZoneState = "Normal" | "PartialDisruption" | "FullDisruption";

/**
 * Classifies a zone's health. If many of its nodes fail at once, a network partition is the
 * likelier cause.
 */
export function computeZoneState(
  ready: number,
  notReady: number,
  unhealthyThreshold: number,
): ZoneState {
  if (ready === 0 && notReady > 0) return "FullDisruption";
  return notReady > 2 && notReady / (notReady + ready) >= unhealthyThreshold
    ? "PartialDisruption"
    : "Normal";
}

/** The number of nodes per second whose pods may be evicted. */
export function evictionRate(state: ZoneState, size: number, settings: EvictionSettings): number {
  if (state !== "PartialDisruption") return settings.nodeEvictionRate;
  return size > settings.largeClusterSizeThreshold ? settings.secondaryNodeEvictionRate : 0;
}

/** Returns the key of a node's zone, built from its region and zone labels. */
export function zoneOf(node: Node): string {
  const l = node.metadata.labels ?? {};
  const region = l["failure-domain.beta.kubernetes.io/region"] ?? l[REGION_LABEL] ?? "";
  const zone = l["failure-domain.beta.kubernetes.io/zone"] ?? l[ZONE_LABEL] ?? "";
  return region === "" && zone === "" ? "" : `${region}:\u0000:${zone}`;
}

/** Maps stable node labels to their names before 1.14. */
const betaLabels = {
  "kubernetes.io/os": "beta.kubernetes.io/os",
  "kubernetes.io/arch": "beta.kubernetes.io/arch",
};

/** Returns the beta labels that are missing or differ from the stable ones, or undefined. */
export function reconcileBetaLabels({
  metadata: { labels = {} },
}: Node): Record<string, string> | undefined {
  const outdated = Object.entries(betaLabels).filter(
    ([stable, beta]) => labels[stable] !== undefined && labels[stable] !== labels[beta],
  );
  return outdated.length === 0
    ? undefined
    : Object.fromEntries(outdated.map(([stable, beta]) => [beta, labels[stable]!]));
}
