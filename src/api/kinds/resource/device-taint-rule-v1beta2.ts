export { deviceTaintRule as deviceTaintRuleV1beta2 } from "./device-taint-rule.ts";
