import type * as resource from "../../gen/resource/v1.ts";
import type { Rules } from "../model/kind.ts";

export const deviceTaintRule: Rules<resource.DeviceTaintRule> = {
  gate: "DRADeviceTaintRules",
  storageVersion: "v1beta2",
};
