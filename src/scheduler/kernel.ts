// Instantiates the scheduler's WebAssembly kernel with a given memory.
import { kernelModule } from "./kernel-module.ts";

/**
 * Schedules `count` pods. `header` and `pods` are byte offsets into the WebAssembly memory (see
 * wasm/scheduler/layout.ts).
 */
export type Kernel = (header: number, pods: number, count: number, commit: boolean) => void;

export function loadKernel(memory: WebAssembly.Memory, module = kernelModule()): Kernel {
  const instance = new WebAssembly.Instance(module, { env: { memory } });
  const schedule = instance.exports.schedule as (
    header: number,
    pods: number,
    count: number,
    commit: number,
  ) => void;
  return (header, pods, count, commit) => schedule(header, pods, count, commit ? 1 : 0);
}
