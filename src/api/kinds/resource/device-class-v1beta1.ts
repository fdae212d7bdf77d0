import type * as resource from "../../gen/resource/v1beta1.ts";
import type { Rules } from "../model/kind.ts";
import { inV1beta1 } from "./versions.ts";

export const deviceClassV1beta1: Rules<resource.DeviceClass> = {
  ...inV1beta1,
  storedAs: "resource.k8s.io/v1/DeviceClass",
  generation: ["spec"],
};
