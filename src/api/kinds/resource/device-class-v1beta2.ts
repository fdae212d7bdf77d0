import { deviceClass } from "./device-class.ts";

export const deviceClassV1beta2: typeof deviceClass = {
  ...deviceClass,
  gate: "DynamicResourceAllocation",
  beta: { deprecatedSince: "1.36" },
};
