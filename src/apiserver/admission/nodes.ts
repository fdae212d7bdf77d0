// TaintNodesByCondition taints new nodes as not ready. The node lifecycle controller removes the
// taint.

import type * as core from "../../api/gen/core/v1.ts";
import { nodeTaints } from "../../api/rules/well-known.ts";
import type { AdmissionPluginFactory } from "./model/admission.ts";

const notReady: core.Taint = { key: nodeTaints.notReady, effect: "NoSchedule" };

export const taintNodesByCondition: AdmissionPluginFactory = () => ({
  admit({ operation, kind, object }) {
    if (operation !== "create" || kind.group !== "" || kind.kind !== "Node") return;
    const node = object as core.Node;
    node.spec ??= {};
    const taints = node.spec.taints ?? [];
    if (!taints.some((t) => t.key === notReady.key && t.effect === notReady.effect))
      node.spec.taints = [...taints, { ...notReady }];
  },
});
