import type * as flowcontrol from "../../api/gen/flowcontrol/v1.ts";
import type { SeatDemand } from "./demand.ts";
import type { QueueSet } from "./queues.ts";
import type { RetryAfter } from "./retry-after.ts";

/** The runtime state of a PriorityLevelConfiguration. */
export interface PriorityLevelState {
  readonly name: string;
  config: flowcontrol.PriorityLevelConfiguration;
  readonly queues: QueueSet;
  readonly demand: SeatDemand;
  readonly retryAfter: RetryAfter;
  /** The nominal seats, and their lower and upper bounds with borrowing. */
  nominalSeats: number;
  lowerBound: number;
  upperBound: number;
}
