// Proposes configuration changes, one at a time.

import type { Clock } from "../../platform/time/clock.ts";
import { Refused } from "../mvcc/errors.ts";
import type { Position } from "../raft/entry.ts";
import type { ConfChange, RaftCore } from "../raft/types.ts";
import type { Deadlines } from "./deadlines.ts";

interface Driver {
  appliedIndex(): number;
  stopped(): boolean;
  /** Processes Raft's pending Ready. */
  pump(): void;
}

export class ConfChanges {
  readonly #clock: Clock;
  readonly #raft: RaftCore;
  readonly #deadlines: Deadlines;
  readonly #driver: Driver;

  constructor(raft: RaftCore, deadlines: Deadlines, driver: Driver, clock: Clock) {
    this.#clock = clock;
    this.#raft = raft;
    this.#deadlines = deadlines;
    this.#driver = driver;
  }

  /**
   * Resolves with the entry's position once it is applied. Rejects with Refused, or with the error
   * of `buildChange`.
   */
  async change(buildChange: () => ConfChange): Promise<Position> {
    const since = this.#clock.elapsed();
    for (;;) {
      if (this.#driver.stopped()) throw new Refused("unavailable");
      // Changes are not forwarded, because their entries do not identify the proposer.
      if (this.#raft.status.role !== "leader") throw new Refused("not-leader");
      const at = this.#propose(buildChange);
      if (at) {
        await this.#deadlines.waitForEntry(at, since);
        return at;
      }
      // The next applied entry may complete the pending change.
      await this.#deadlines.waitForNextEntry(since);
    }
  }

  /**
   * Returns undefined while another change is pending, because `buildChange` needs the
   * configuration that results from it.
   */
  #propose(buildChange: () => ConfChange): Position | undefined {
    const raft = this.#raft;
    if (raft.snapshotMetaAt(this.#driver.appliedIndex())?.configuration !== raft.configuration)
      return undefined;
    const proposed = raft.proposeConfChange(buildChange());
    this.#driver.pump();
    if ("at" in proposed) return proposed.at;
    if ("forwarded" in proposed || proposed.refused === "transferring")
      throw new Refused("not-leader");
    if (proposed.refused === "invalid-change") throw new Refused("unhealthy");
    return undefined;
  }
}
