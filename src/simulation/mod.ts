// Simulated nodes and pods, compatible with KWOK: objects change as if containers ran, but none do.
//
// Start with simulation.ts. kubelet/ computes pod statuses by reusing the real kubelet's logic.
// stage/ compiles KWOK's Stages, which use jq/ and Go templates, and
// stage-controller.ts applies them.

export { setNodesApart } from "./nodes.ts";
export { simulationOptions } from "./settings.ts";
export { Simulation, type SimulationOptions } from "./simulation.ts";
export type { Stage } from "./stage/types.ts";
