import type * as coreV1 from "../../api/gen/core/v1.ts";

/** The index of pods by the name of their node. */
export const podsByNode = {
  name: "node",
  values: (p: coreV1.Pod) => (p.spec.nodeName ? [p.spec.nodeName] : []),
};
