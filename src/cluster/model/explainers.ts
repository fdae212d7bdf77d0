// Explains scheduling and network policy decisions, for commands and API services.
import type { Explainers } from "../../apiserver/mod.ts";

export const explainers: Explainers = {
  async scheduling(transport, pod) {
    const { explainPod } = await import("../../scheduler/explain-pod.ts");
    return explainPod(pod, { transport });
  },
  async reachability(transport, connection) {
    const { reachability } = await import("../../calico/felix/reachability.ts");
    return reachability(transport, connection);
  },
};
