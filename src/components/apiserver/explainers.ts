// Explains scheduling and network policy decisions, for commands and API services.

import { type Features, featuresOf } from "../../api/features/gates.ts";
import type { Explainers } from "../../apiserver/mod.ts";

/** @param features those of the cluster, on which the scheduler's decisions depend */
export const explainersFor = (features: Features): Explainers => ({
  async scheduling(transport, pod) {
    const { explainPod } = await import("../../scheduler/explain-pod.ts");
    return explainPod(pod, { ...featuresOf(features), transport });
  },
  async reachability(transport, connection) {
    const { reachability } = await import("../../calico/felix/reachability.ts");
    return reachability(transport, connection);
  },
  async blockedPorts(transport, namespace) {
    const { blockedPorts } = await import("../../calico/felix/reachability.ts");
    return blockedPorts(transport, namespace);
  },
});
