// Counters that devices of a pool share: for example, the memory that all partitions of one GPU
// draw from.
import { parseQuantity } from "../../api/quantity.ts";
import { type AllocatedState, type Candidate, deviceId, type Pool } from "./model.ts";

/** Maps "set/counter" to the unallocated amount of that counter in a pool, in nano-units. */
type AvailableCounters = Map<string, bigint>;

export class Counters {
  readonly #allocatedState: AllocatedState;
  readonly #pools = new Map<string, AvailableCounters>();

  constructor(allocatedState: AllocatedState) {
    this.#allocatedState = allocatedState;
  }

  /**
   * Subtracts the device's consumption. Returns false, and changes nothing, if too little is left.
   */
  tryConsume(candidate: Candidate): boolean {
    const available = this.#available(candidate.pool);
    const consumption = consumed(candidate);
    if (consumption.some(([name, amount]) => (available.get(name) ?? 0n) < amount)) return false;
    for (const [name, amount] of consumption) available.set(name, available.get(name)! - amount);
    return true;
  }

  release(candidate: Candidate): void {
    const available = this.#available(candidate.pool);
    for (const [name, amount] of consumed(candidate))
      available.set(name, available.get(name)! + amount);
  }

  #available(pool: Pool): AvailableCounters {
    let available = this.#pools.get(pool.id);
    if (available) return available;
    available = new Map();
    this.#pools.set(pool.id, available);
    for (const { spec } of pool.slices)
      for (const { name: set, counters = {} } of spec.sharedCounters ?? [])
        for (const [name, { value }] of Object.entries(counters))
          available.set(`${set}/${name}`, parseQuantity(value).nano);
    for (const { spec } of pool.slices)
      for (const device of spec.devices ?? []) {
        const id = deviceId({ driver: pool.driver, pool: pool.name, device: device.name });
        if (
          !this.#allocatedState.isExclusivelyAllocated(id) &&
          !this.#allocatedState.consumedCapacity(id)
        )
          continue;
        for (const [name, amount] of consumed({ device }))
          available.set(name, (available.get(name) ?? 0n) - amount);
      }
    return available;
  }
}

const consumed = ({ device }: Pick<Candidate, "device">): [string, bigint][] =>
  (device.consumesCounters ?? []).flatMap(({ counterSet, counters = {} }) =>
    Object.entries(counters).map(([name, { value }]): [string, bigint] => [
      `${counterSet}/${name}`,
      parseQuantity(value).nano,
    ]),
  );
