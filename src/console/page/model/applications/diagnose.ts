// Turns a snapshot into a diagram whose broken links are marked. The graph of references finds the
// faults. The files here compare them with the objects' statuses, and mark causes, not effects.
import type * as core from "../../../../api/gen/core/v1.ts";
import type * as networking from "../../../../api/gen/networking/v1.ts";
import { addUnusedClaims } from "./claims.ts";
import { Context } from "./context.ts";
import type { Diagram } from "./diagram.ts";
import { addGateway, addIngress, addRoute } from "./routes.ts";
import { addService } from "./services.ts";
import { GATEWAY, INGRESS, objectsOf, routeKinds, type Snapshot } from "./snapshot.ts";
import { addWorkload } from "./workloads.ts";

export function diagnose(snapshot: Snapshot): Diagram {
  const context = new Context(snapshot);
  // Targets come before the objects that refer to them.
  for (const workload of context.workloads) addWorkload(context, workload);
  addUnusedClaims(context);
  for (const service of objectsOf<core.Service>(snapshot, "/Service")) addService(context, service);
  for (const gateway of objectsOf(snapshot, GATEWAY)) addGateway(context, gateway);
  for (const route of objectsOf(snapshot, ...routeKinds)) addRoute(context, route);
  for (const ingress of objectsOf<networking.Ingress>(snapshot, INGRESS))
    addIngress(context, ingress);
  return context.diagram;
}
