import type * as coreV1 from "../api/gen/core/v1.ts";
import type { PodFootprint } from "./pod-info.ts";

export interface NodeInfo {
  readonly name: string;
  readonly row: number;
  /** Undefined while the cache has pods on this node, but no Node object. */
  node: coreV1.Node | undefined;
  readonly pods: Map<string, PodFootprint>;
  /** Allocatable amounts of resources that have no column in the scheduling kernel's node table. */
  slotlessAllocatable: ReadonlyMap<string, number>;
}
