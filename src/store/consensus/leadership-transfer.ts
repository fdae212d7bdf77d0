// Transfers leadership on request, before shutdown, and when the leader's disk fails.
import { logger } from "../../platform/log.ts";
import type { Network } from "../model/consensus.ts";
import { Refused } from "../mvcc/errors.ts";
import type { FollowerStatus, RaftCore } from "../raft/types.ts";
import type { Deadlines } from "./deadlines.ts";

export class LeadershipTransfer {
  readonly #raft: RaftCore;
  readonly #network: Network;
  readonly #deadlines: Deadlines;
  readonly #pump: () => void;

  /** @param pump processes Raft's pending Ready */
  constructor(raft: RaftCore, network: Network, deadlines: Deadlines, pump: () => void) {
    this.#raft = raft;
    this.#network = network;
    this.#deadlines = deadlines;
    this.#pump = pump;
  }

  get #isLeader(): boolean {
    return this.#raft.status.role === "leader";
  }

  /**
   * Transfers leadership, and resolves once the target is the leader. Rejects with Refused, also on
   * a follower.
   */
  transfer(target: bigint): Promise<void> {
    if (!this.#isLeader) return Promise.reject(new Refused("not-leader"));
    if (target === this.#raft.status.leader) return Promise.resolve();
    if (!this.#raft.transferLeader(target)) return Promise.reject(new Refused("bad-transferee"));
    const done = this.#deadlines.waitForTransfer(target);
    this.#pump();
    return done;
  }

  /** Transfers leadership before shutdown, if there is a candidate. */
  async transferBeforeStop(): Promise<void> {
    const tried = new Set<bigint>();
    for (;;) {
      const next = this.#successors().find((f) => !tried.has(f.id));
      if (!this.#isLeader || !next) return;
      tried.add(next.id);
      try {
        return await this.transfer(next.id);
      } catch (error) {
        logger("etcd").warn("Failed to transfer leadership", {
          to: next.id.toString(16),
          error: String(error),
        });
        // Only try the next candidate if this one is stopping too. Another timeout would just delay
        // the shutdown.
        if (!(error instanceof Refused) || error.reason !== "bad-transferee") return;
      }
    }
  }

  /** Starts a transfer to the best candidate, without waiting for it. */
  stepDown(): void {
    const [next] = this.#successors();
    if (this.#isLeader && next) this.#raft.transferLeader(next.id);
    this.#pump();
  }

  /** Returns the candidates, the most up-to-date first. */
  #successors(): FollowerStatus[] {
    const network = this.#network;
    const candidates = this.#raft.followers.filter(
      (f) =>
        !f.learner &&
        f.active &&
        network.connectedSince(f.id) !== undefined &&
        !network.isPeerStopping(f.id),
    );
    return candidates.sort((a, b) => b.match - a.match);
  }
}
