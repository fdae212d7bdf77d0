export { ClassController } from "./classes.ts";
export { installCrds } from "./crds/mod.ts";
export { Gateway, type GatewayOptions } from "./gateway.ts";
