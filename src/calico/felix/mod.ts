// Felix enforces network policies with nftables. Start at felix.ts. sources.ts watches resources,
// convert/ turns them into one model, graph/ computes what applies on this node, and rules/ renders
// it for dataplane.ts.
export { cleanup } from "../../network/policy-tables.ts";
export { Felix, type FelixOptions, ownAddresses } from "./felix.ts";
export { failsafePortsFor } from "./settings.ts";
