import { deviceTaintRule } from "./device-taint-rule.ts";

export const deviceTaintRuleV1beta2: typeof deviceTaintRule = {
  ...deviceTaintRule,
  unconditionalUpdate: true,
  returnDeletedObject: true,
};
