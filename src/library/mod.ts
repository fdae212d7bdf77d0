// `import { Cluster } from "kubun"`: a cluster inside a program or test. These exports, including
// those of `kubun/client`, are public API. Start at cluster.ts.

export type {
  CheckCase,
  CheckedObject,
  CheckFinding,
  CheckReport,
  CheckStep,
  CheckStepName,
  OtherUpgradeName,
  UpgradeEffects,
} from "../check/model/report.ts";
export type { FaultRule, InjectedFault } from "../client/fault-rule.ts";
export * from "../client/mod.ts";
export type { OffsetClock } from "../client/offset-clock.ts";
export type { Stage } from "../simulation/mod.ts";
export type { ClusterOptions } from "./backend.ts";
export { type CheckOptions, check } from "./check.ts";
export { Cluster } from "./cluster.ts";
export type { Fault, FaultRules, FaultyRequest } from "./faults.ts";
export type { IngressUrlOptions, ServiceUrlOptions } from "./options.ts";
