// Tracks the progress of all followers, like etcd's ProgressTracker.
import { isLearner, membersOf } from "./configuration.ts";
import type { Configuration } from "./entry.ts";
import { Progress } from "./progress.ts";
import { quorumValue } from "./quorum.ts";
import type { FollowerStatus } from "./types.ts";

export interface TrackerOptions {
  readonly id: bigint;
  readonly maxInflight: number;
  readonly maxInflightBytes: number;
}

export class Tracker {
  readonly #options: TrackerOptions;
  readonly #all = new Map<bigint, Progress>();
  #configuration: Configuration;

  constructor(options: TrackerOptions, configuration: Configuration, next: number) {
    this.#options = options;
    this.#configuration = configuration;
    this.configure(configuration, next);
  }

  get size(): number {
    return this.#all.size;
  }

  all(): Iterable<Progress> {
    return this.#all.values();
  }

  get(id: bigint): Progress | undefined {
    return this.#all.get(id);
  }

  /**
   * Switches to a new configuration.
   *
   * @param next the first index to send to new members
   * @returns the removed followers
   */
  configure(configuration: Configuration, next: number): Progress[] {
    this.#configuration = configuration;
    const { id: self, maxInflight, maxInflightBytes } = this.#options;
    const members = new Set(membersOf(configuration));
    const removed = [...this.#all.values()].filter((p) => !members.has(p.id));
    for (const p of removed) this.#all.delete(p.id);
    for (const id of members) {
      if (id !== self && !this.#all.has(id))
        this.#all.set(id, new Progress(id, next, maxInflight, maxInflightBytes));
    }
    return removed;
  }

  /** Returns the value that a majority has reached, counting `localValue` for this member. */
  quorumValue(localValue: number, getValue: (p: Progress) => number): number {
    const { id: self } = this.#options;
    return quorumValue(this.#configuration, (id) =>
      id === self ? localValue : getValue(this.#all.get(id)!),
    );
  }

  /** Whether a majority was heard from since the last call. */
  checkQuorum(): boolean {
    const isQuorumActive = this.quorumValue(1, (p) => (p.active ? 1 : 0)) >= 1;
    for (const p of this.#all.values()) {
      p.wasActive = p.active;
      p.active = false;
    }
    return isQuorumActive;
  }

  /** Returns the voter with the highest match index. */
  mostAdvanced(): Progress | undefined {
    let best: Progress | undefined;
    for (const p of this.#all.values()) {
      if (this.#configuration.voters.includes(p.id) && (!best || p.match > best.match)) best = p;
    }
    return best;
  }

  status(): FollowerStatus[] {
    return [...this.#all.values()].map(({ id, state, match, next, active, wasActive }) => ({
      id,
      learner: isLearner(this.#configuration, id),
      state,
      match,
      next,
      active: active || wasActive,
    }));
  }
}
