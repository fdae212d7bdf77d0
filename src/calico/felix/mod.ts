export { cleanup } from "./dataplane.ts";
export { Felix, type FelixOptions, ownAddresses } from "./felix.ts";
export { failsafePortsFor } from "./settings.ts";
