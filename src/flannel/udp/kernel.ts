// Instantiates the overlay's WebAssembly kernel on the shared memory.
import { compileFirstSupported } from "../../platform/wasm-kernel.ts";
import builds from "./gen/kernel.ts";

/** Offsets are those of wasm/overlay/layout.ts; the functions are described in wasm/overlay. */
export interface Kernel {
  /**
   * Processes a packet read from the TUN device. Returns the offset for the next read, or 0 if the
   * batch must be sent first.
   */
  takeOut(offset: number, length: number): number;
  /** Builds the messages for sendmmsg, and returns their number. */
  messagesOut(willReadMore: number): number;
  /**
   * Called after a send. Returns the remaining work: MORE_MESSAGES, ONLY_ICMP_ERRORS or NOTHING.
   */
  moreOut(): number;
  splitMessage(message: number): number;
  beginIn(): void;
  /**
   * Processes `count` messages from recvmmsg. Returns the number of pending writes to the TUN
   * device.
   */
  takeIn(count: number): number;
  /** Prepares the send path's ICMP errors as writes to the TUN device, and returns their number. */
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
