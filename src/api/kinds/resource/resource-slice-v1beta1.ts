import type * as resource from "../../gen/resource/v1beta1.ts";
import type { Rules } from "../model/kind.ts";
import { resourceSlice, setTaintDefaults } from "./resource-slice.ts";
import { inV1beta1 } from "./versions.ts";

export const resourceSliceV1beta1: Rules<resource.ResourceSlice> = {
  ...inV1beta1,
  storedAs: "resource.k8s.io/v1/ResourceSlice",
  generation: ["spec"],
  fields: resourceSlice.fields as Rules<resource.ResourceSlice>["fields"],
  defaults({ spec }) {
    setTaintDefaults((spec?.devices ?? []).flatMap(({ basic }) => basic?.taints ?? []));
  },
};
