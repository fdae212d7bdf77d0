// Decides what becomes of tracked connections after a change, because established connections
// bypass the rules.

import { protocols } from "../../api/rules/calico-values.ts";
import type { Family } from "../../api/rules/ip.ts";
import type { TrackedFlow } from "../../network/conntrack.ts";
import type { Graph } from "./graph/graph.ts";
import { isAllowed } from "./graph/verdict.ts";
import { DENIED_MARK } from "./rules/base.ts";

export interface FlowScan {
  graph: Graph;
  family: Family;
  /** Connections from the node itself are exempt from policies. */
  localAddresses: ReadonlySet<string>;
  /** The addresses that workloads of any node have given up since the last scan. */
  releasedAddresses: ReadonlySet<string>;
  /** Whether the kernel has conntrack marks. */
  canMark: boolean;
}

/**
 * - forget: one end no longer exists, and the entry is deleted.
 * - end: the flow is denied, and the entry is deleted.
 * - block: the flow is denied, and the entry gets `DENIED_MARK`.
 * - suspend: the same for a TCP connection, which ends if the denial lasts.
 * - unblock: the flow is allowed again.
 */
export type FlowAction = "keep" | "forget" | "end" | "block" | "suspend" | "unblock";

/** Whether the connection would be denied if it were new. */
function isDenied({ graph, family }: FlowScan, flow: TrackedFlow): boolean {
  const protocol = protocols[flow.protocol];
  if (protocol === undefined) return false;
  const { source, sourcePort, backend: destination, backendPort: destinationPort, icmp } = flow;
  const ends = icmp ? { icmp } : { sourcePort, destinationPort };
  return !isAllowed(graph, { family, protocol, source, destination, ...ends });
}

export function actionFor(scan: FlowScan, flow: TrackedFlow): FlowAction {
  const { graph, releasedAddresses } = scan;
  if (flow.closed) return "keep";
  const addresses = [flow.source, flow.backend];
  const isTcp = flow.protocol === "tcp";
  // A new owner cannot continue a TCP connection, and may have opened its own by now.
  if (!isTcp && addresses.some((address) => releasedAddresses.has(address))) return "forget";
  if (scan.localAddresses.has(flow.source)) return "keep";
  const isBlocked = ((flow.mark ?? 0) & DENIED_MARK) !== 0;
  if (!isDenied(scan, flow))
    return isBlocked && addresses.some((address) => graph.endpointAt(address)) ? "unblock" : "keep";
  if (flow.icmp || flow.unreplied || !scan.canMark) return "end";
  if (isTcp) return "suspend";
  // Without its entry, the server's next datagram would open the flow in the reverse direction, and
  // the client's would pass as replies.
  return isBlocked ? "keep" : "block";
}
