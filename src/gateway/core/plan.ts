// The pure core: objects in; routing table, Services and statuses out.
import { planGateways } from "./gateways.ts";
import { planIngresses } from "./ingress.ts";
import type { Plan, Snapshot } from "./model.ts";

export function plan(snapshot: Snapshot): Plan {
  const result: Plan = { frontends: [], exposures: [], statuses: [], warnings: [] };
  planIngresses(snapshot, result);
  planGateways(snapshot, result);
  return result;
}
