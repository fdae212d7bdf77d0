import type * as resource from "../../../api/gen/resource/v1.ts";
import { timestamp } from "../../../api/rules/time.ts";
import type { Strategy } from "../../registry/registry.ts";

export const deviceTaintRule: Strategy<resource.DeviceTaintRule> = {
  // Reset timeAdded when the effect changes, because tolerationSeconds must count from when the
  // taint became NoExecute.
  prepareUpdate({ spec: { taint } }, { spec: { taint: old } }) {
    if (taint.effect !== old.effect && taint.timeAdded === old.timeAdded)
      taint.timeAdded = timestamp(Date.now());
  },
};
