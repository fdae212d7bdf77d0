// Each WebAssembly kernel beside its TypeScript twin, the reference implementation that tests
// compare it with.
import { type BenchOptions, type Row, spread } from "./report.ts";
import { compareMaglev } from "./wasm/maglev.ts";
import { compareOverlay } from "./wasm/overlay.ts";
import { compareScheduler } from "./wasm/scheduler.ts";

const comparisonsByKernel = {
  scheduler: compareScheduler,
  proxy: compareMaglev,
  overlay: compareOverlay,
};

export default async function wasmKernels({ quick, only }: BenchOptions): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [kernel, compare] of Object.entries(comparisonsByKernel)) {
    if (!only.test(kernel)) continue;
    for (const { workload, unit, wasm, twin } of await compare(quick))
      rows.push({
        name: `wasm, ${kernel}`,
        metric: workload,
        unit,
        ours: spread([wasm]),
        peer: `TypeScript on Bun ${Bun.version}`,
        peerValue: twin,
        ratio: wasm / twin,
        aim: "≥ 3×",
      });
  }
  return rows;
}
