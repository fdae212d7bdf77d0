import type { FaultInjector } from "./injector.ts";

/** The fault injection and clock controls that a test cluster's API server exposes to clients (proto/kubun/test). */
export interface TestControls {
  readonly faults: FaultInjector;
  /** The simulated clock. Undefined if the cluster has real nodes, because their clocks cannot be advanced. */
  readonly clock?: { now(): number; advance(ms: number): Promise<void> } | undefined;
}
