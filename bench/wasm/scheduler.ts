// The rate of the scheduling cycle with the WebAssembly kernel and with its TypeScript twin,
// without an API server.
import { Columns } from "../../src/scheduler/columns.ts";
import { referenceKernel } from "../../src/scheduler/kernel-twin.ts";
import { Bare } from "../scheduler/bare.ts";
import { workloads } from "../scheduler/workloads.ts";
import type { Comparison } from "./comparison.ts";

/**
 * Only the WebAssembly kernel reuses scores between identical pods. In MixedTemplates it cannot,
 * because consecutive pods differ.
 */
const workloadNames: readonly string[] = ["SchedulingBasic", "TopologySpreading", "MixedTemplates"];

/** The two take turns, and the fastest round of each counts, which leaves out the JIT's warm-up. */
export function compareScheduler(quick: boolean): Comparison[] {
  const [rounds, pods] = quick ? [1, 200] : [3, 500];
  return workloads
    .filter(({ name }) => workloadNames.includes(name))
    .map((workload) => {
      const podsPerSecond = (columns: Columns): number =>
        new Bare(workload, pods, columns).run().rate;
      let [wasm, twin] = [0, 0];
      for (let round = 0; round < rounds; round++) {
        wasm = Math.max(wasm, podsPerSecond(new Columns()));
        twin = Math.max(twin, podsPerSecond(new Columns(referenceKernel)));
      }
      return { workload: `${workload.name}, ${workload.nodes} nodes`, unit: "pods/s", wasm, twin };
    });
}
