import type * as flowcontrol from "../../api/gen/flowcontrol/v1.ts";
import type { Demand } from "./demand.ts";
import type { QueueSet } from "./queues.ts";

/** The runtime state of a PriorityLevelConfiguration. */
export interface Level {
  readonly name: string;
  config: flowcontrol.PriorityLevelConfiguration;
  readonly queues: QueueSet;
  readonly demand: Demand;
  /** The nominal seats, and their lower and upper bounds with borrowing. */
  nominal: number;
  lowerBound: number;
  upperBound: number;
}
