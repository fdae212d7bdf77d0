// Instantiates the scheduler's WebAssembly kernel with a given memory.
import { compileFirstSupported } from "../platform/wasm-kernel.ts";
import builds from "./gen/kernel.ts";

/** Schedules `count` pods. `header` and `pods` are byte offsets into the WebAssembly memory (see wasm/scheduler/layout.ts). */
export type Kernel = (header: number, pods: number, count: number, commit: boolean) => void;

let compiled: WebAssembly.Module | undefined;

const supportedModule = (): WebAssembly.Module => (compiled ??= compileFirstSupported(builds));

export function loadKernel(memory: WebAssembly.Memory, module = supportedModule()): Kernel {
  const instance = new WebAssembly.Instance(module, { env: { memory } });
  const schedule = instance.exports.schedule as (header: number, pods: number, count: number, commit: number) => void;
  return (header, pods, count, commit) => schedule(header, pods, count, commit ? 1 : 0);
}
