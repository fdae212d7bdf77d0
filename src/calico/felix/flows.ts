// Deletes the conntrack entries of connections that policies now deny, because established
// connections bypass the rules.

import { protocols } from "../../api/rules/calico-values.ts";
import type { Family } from "../../api/rules/ip.ts";
import type { Conntrack, TrackedFlow } from "../../network/conntrack.ts";
import type { Graph } from "./graph/graph.ts";
import { isAllowed } from "./graph/verdict.ts";

/** Whether the connection would be denied if it were new. */
export function isDenied(graph: Graph, family: Family, flow: TrackedFlow): boolean {
  const protocol = protocols[flow.protocol];
  if (protocol === undefined) return false;
  const { source, sourcePort, backend: destination, backendPort: destinationPort } = flow;
  return !isAllowed(graph, { family, protocol, source, sourcePort, destination, destinationPort });
}

/** Returns the number of deleted entries. Connections from the node itself are exempt. */
export async function deleteDeniedFlows(
  conntrack: Conntrack,
  graph: Graph,
  family: Family,
  localAddresses: ReadonlySet<string>,
): Promise<number> {
  const denied = (await conntrack.list(family)).filter(
    (flow) => !flow.closed && !localAddresses.has(flow.source) && isDenied(graph, family, flow),
  );
  await conntrack.delete(family, denied);
  return denied.length;
}
