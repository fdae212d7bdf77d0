import type * as autoscaling from "../../gen/autoscaling/v1.ts";
import type { Rules } from "../model/kind.ts";

export const horizontalPodAutoscalerV1: Rules<autoscaling.HorizontalPodAutoscaler> = {
  storedAs: "autoscaling/v2/HorizontalPodAutoscaler",
  generation: ["spec"],
  generationGate: "HPAGeneration",
  defaults(h) {
    h.spec.minReplicas ??= 1;
  },
};
