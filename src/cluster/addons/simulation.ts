// The add-on for simulated nodes. In a cluster that also has real nodes, only pods that opt in are scheduled to them.
import { Simulation } from "../../simulation/mod.ts";
import type { PlaneContext } from "./addon.ts";

const STEP = "simulated nodes";

export async function startSimulation({ cluster, plane, api, progress, adopt, setup }: PlaneContext): Promise<void> {
  const started = performance.now();
  progress.step({ name: STEP, state: "starting", note: "", took: 0 });
  const succeeded = await setup(STEP, async () => {
    const simulation = new Simulation({
      transport: api,
      clock: plane.clock,
      simulatedNodes: cluster.simulatedNodes,
      kubernetesVersion: cluster.kubernetesVersion,
      definesStages: true,
      nodeTaints: cluster.runtime === "none" ? [] : ["kwok.x-k8s.io/node=fake:NoSchedule"],
    });
    await simulation.start().catch(async (error: unknown) => {
      await simulation.stop();
      throw error;
    });
    adopt(simulation);
  });
  if (succeeded) progress.step({ name: STEP, state: "ready", note: "", took: performance.now() - started });
}
