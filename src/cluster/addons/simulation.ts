// The add-on for simulated nodes. In a cluster that also has real nodes, only pods that opt in are
// scheduled to them.
import { setNodesApart } from "../../simulation/mod.ts";
import type { ControlPlaneContext } from "./addon.ts";
import { createClasses, createSimulation } from "./simulated-cluster.ts";

const TAINT = "kwok.x-k8s.io/node=fake:NoSchedule";
const STEP = "simulated nodes";

export async function startSimulation(context: ControlPlaneContext): Promise<void> {
  const { cluster, previous, plane, api, progress, addComponent, runSetupTask } = context;
  const started = performance.now();
  progress.step({ name: STEP, state: "starting", note: "", took: 0 });
  const succeeded = await runSetupTask(STEP, async () => {
    await createClasses(cluster, api);
    // Only with the first real node, so that a taint that the user has removed stays away.
    if (previous.runtime === "none" && cluster.runtime !== "none") await setNodesApart(api, TAINT);
    const simulation = createSimulation(cluster, {
      transport: api,
      clock: plane.clock,
      simulatedNodes: cluster.simulatedNodes,
      // Without the setting, now or before, the annotations of the nodes are the user's.
      strict:
        cluster.strictNodes === false || previous.strictNodes === false
          ? cluster.strictNodes !== false
          : undefined,
      skipSimulatedWebhooks: cluster.skipSimulatedWebhooks === true,
      installCrds: true,
      nodeTaints: cluster.runtime === "none" ? [] : [TAINT],
    });
    await simulation.start().catch(async (error: unknown) => {
      await simulation.stop();
      throw error;
    });
    addComponent(simulation);
  });
  if (succeeded)
    progress.step({ name: STEP, state: "ready", note: "", took: performance.now() - started });
}
