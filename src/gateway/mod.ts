// The Ingress and Gateway API controller, and its data path. Start at gateway.ts: core/plan.ts
// turns objects into the routing table of model/table.ts, and data/call.ts serves a request from
// it.
export { ClassController } from "./classes.ts";
export { installCrds } from "./crds/mod.ts";
export { Gateway, type GatewayOptions } from "./gateway.ts";
