// The events that a kubelet records when its Node changes (upstream's pkg/kubelet/nodestatus).
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import type { EventType } from "../../client/events.ts";

export type NodeEvent = [type: EventType, reason: string, message: string];

/** By condition: the reasons for when it becomes true, and false. */
const transitions = {
  MemoryPressure: ["NodeHasInsufficientMemory", "NodeHasSufficientMemory"],
  DiskPressure: ["NodeHasDiskPressure", "NodeHasNoDiskPressure"],
  PIDPressure: ["NodeHasInsufficientPID", "NodeHasSufficientPID"],
  Ready: ["NodeReady", "NodeNotReady"],
} as const;

const statusEvent = (name: string, reason: string): NodeEvent => [
  "Normal",
  reason,
  `Node ${name} status is now: ${reason}`,
];

/**
 * The events for the changes between two versions of a Node.
 * @param before undefined for the first status that the kubelet reports
 */
export function nodeEvents(before: coreV1.Node | undefined, node: coreV1.Node): NodeEvent[] {
  const reasons: string[] = Object.entries(transitions).flatMap(([type, [whenTrue, whenFalse]]) => {
    const status = condition(node, type)?.status;
    if (status === (before && condition(before, type)?.status)) return [];
    // A node that starts is not ready yet.
    if (!before && type === "Ready" && status !== "True") return [];
    return [status === "True" ? whenTrue : whenFalse];
  });
  const isCordoned = node.spec?.unschedulable === true;
  if (isCordoned !== (before?.spec?.unschedulable === true))
    reasons.push(isCordoned ? "NodeNotSchedulable" : "NodeSchedulable");
  return reasons.map((reason) => statusEvent(node.metadata.name!, reason));
}

/** The event for a Node whose stored status is from another boot. */
export function rebootEvent(stored: coreV1.Node, bootID: string): NodeEvent | undefined {
  const storedID = stored.status?.nodeInfo?.bootID;
  if (!storedID || storedID === bootID) return undefined;
  const message = `Node ${stored.metadata.name} has been rebooted, boot id: ${bootID}`;
  return ["Warning", "Rebooted", message];
}
