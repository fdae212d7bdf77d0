import type { Target } from "./transport.ts";

/**
 * Whether a request keeps a node Ready or a leader in office. Upstream sends these through clients
 * of their own, and gives them priority levels of their own.
 */
export const isHeartbeat = ({ group, resource, subresource }: Target): boolean =>
  (resource === "leases" && group === "coordination.k8s.io") ||
  (resource === "nodes" && group === "" && subresource === "status");
