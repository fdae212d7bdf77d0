// The planner: a pure function that computes the routing table, Services and statuses from a
// snapshot of API objects.
import { planGateways } from "./gateways.ts";
import { planIngresses } from "./ingress.ts";
import type { Plan, Snapshot } from "./model.ts";

export function buildPlan(snapshot: Snapshot): Plan {
  const result: Plan = { frontends: [], frontendServices: [], statuses: [], warnings: [] };
  planIngresses(snapshot, result);
  planGateways(snapshot, result);
  return result;
}
