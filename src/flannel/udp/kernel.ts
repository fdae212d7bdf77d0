// Instantiates the overlay's WebAssembly kernel on the shared memory.
import { compileFirstSupported } from "../../platform/wasm-kernel.ts";
import builds from "./gen/kernel.ts";

/** Offsets are those of wasm/overlay/layout.ts; the functions are described in wasm/overlay. */
export interface Kernel {
  takeOut(at: number, length: number): number;
  messagesOut(again: number): number;
  moreOut(): number;
  splitMessage(message: number): number;
  beginIn(): void;
  takeIn(count: number): number;
  icmpErrorsOut(): number;
  drop(area: number, reason: number, packets: number): void;
  sum(at: number, length: number): number;
  lookup4(table: number, address: number): number;
  lookup6(table: number, upper: bigint, lower: bigint): number;
}

let compiled: WebAssembly.Module | undefined;

const compiledModule = (): WebAssembly.Module => (compiled ??= compileFirstSupported(builds));

export function loadKernel(memory: WebAssembly.Memory, module = compiledModule()): Kernel {
  return new WebAssembly.Instance(module, { env: { memory } }).exports as unknown as Kernel;
}
