import { resourceSlice } from "./resource-slice.ts";

export const resourceSliceV1beta2: typeof resourceSlice = {
  ...resourceSlice,
  gate: "DynamicResourceAllocation",
  beta: { deprecatedSince: "1.36" },
};
