// `import { Cluster } from "kubun"`: a cluster within a program or a test.
// Everything exported here stays, and so does what `kubun/client` exports.
export * from "../client/mod.ts";
export type { Stage } from "../simulation/mod.ts";
export type { ClusterOptions } from "./backend.ts";
export type { TurnableClock } from "./clock.ts";
export { Cluster, type KindOrCollection, type ObjectOf } from "./cluster.ts";
export type { Fault, FaultyRequest } from "./faults.ts";
