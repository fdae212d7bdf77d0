import type { FaultInjector } from "./injector.ts";

/** What the API server of a test cluster lets its clients control (proto/kubun/test). */
export interface TestControls {
  readonly faults: FaultInjector;
  /** Absent where the cluster has real nodes, whose clocks would not follow. */
  readonly clock?: { now(): number; advance(ms: number): Promise<void> } | undefined;
}
