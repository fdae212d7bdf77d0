// Each WebAssembly kernel beside its TypeScript twin, the reference implementation that tests
// compare it with. Both are compiled as the executable is.
import { join } from "node:path";
import { preferredBuild } from "../scripts/bundles/executable.ts";
import { buildFlags } from "../src/cmd/executable/compile.ts";
import { run } from "../src/platform/process.ts";
import { type BenchOptions, type Row, spread } from "./report.ts";
import { scratchDirectory } from "./tasks/task.ts";
import type { Comparison } from "./wasm/comparison.ts";

async function outputOf(command: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(command);
  if (code !== 0) throw new Error(`${command.join(" ")} failed: ${stderr}`);
  return stdout;
}

export default async function wasmKernels({ quick, only }: BenchOptions): Promise<Row[]> {
  await using cleanup = new AsyncDisposableStack();
  const program = join(scratchDirectory(cleanup), "kernels");
  const entry = join(import.meta.dirname, "wasm/main.ts");
  const flags = ["--compile", "--format=esm", ...buildFlags[preferredBuild], "--outfile", program];
  await outputOf([process.execPath, "build", entry, ...flags]);
  const results: Record<string, Comparison[]> = JSON.parse(
    await outputOf([program, only.source, quick ? "quick" : "full"]),
  );
  return Object.entries(results).flatMap(([kernel, comparisons]) =>
    comparisons.map(({ workload, unit, wasm, twin }) => ({
      name: `wasm, ${kernel}`,
      metric: workload,
      unit,
      ours: spread([wasm]),
      peer: `TypeScript, ${preferredBuild}`,
      peerValue: twin,
      ratio: wasm / twin,
      aim: "≥ 3×",
    })),
  );
}
