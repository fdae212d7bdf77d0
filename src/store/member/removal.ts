// Decides when a removed member stops. The remaining members may need its vote or its log to learn
// that the removal is committed (raft/types.ts). So the member keeps running until Raft reports the
// removal as complete, every peer confirms it, or a timeout passes.

import { logger } from "../../platform/log.ts";
import { type Clock, every, type Timer } from "../../platform/time/clock.ts";
import type { Transport } from "../peer/transport.ts";
import type { StateMachine } from "../state/machine.ts";
import type { Identity } from "../wal/format.ts";

/** The maximum wait, in election timeouts. */
const MAX_WAIT_ELECTIONS = 10;
/** In milliseconds. */
const POLL_INTERVAL = 200;
/** Milliseconds for pending responses to be sent before the member stops. */
const STOP_DELAY = 500;

interface RemovalHost {
  readonly clock: Clock;
  readonly identity: Identity;
  readonly state: StateMachine;
  readonly transport: Pick<Transport, "probeRemoval">;
  readonly running: boolean;
  onRemoved(): void;
}

export class Removal {
  readonly #member: RemovalHost;
  readonly #timeout: number;
  readonly #confirmedBy = new Set<bigint>();
  #done: PromiseWithResolvers<void> | undefined;
  #pollTimer: Timer | undefined;
  #timeoutTimer: Timer | undefined;

  /** @param electionTimeout milliseconds */
  constructor(member: RemovalHost, electionTimeout: number) {
    this.#member = member;
    this.#timeout = MAX_WAIT_ELECTIONS * electionTimeout;
  }

  get hasStarted(): boolean {
    return this.#done !== undefined;
  }

  /** Whether the applied state contains this member's removal. */
  get isApplied(): boolean {
    return this.#member.state.membership.wasRemoved(this.#member.identity.memberId);
  }

  /** Resolves when the member may stop. */
  waitUntilSafeToStop(): Promise<void> {
    if (this.#done) return this.#done.promise;
    const { memberId } = this.#member.identity;
    logger("etcd").warn("The member has been permanently removed from the cluster", {
      member: memberId.toString(16),
    });
    this.#done = Promise.withResolvers();
    this.#pollTimer = every(this.#member.clock, POLL_INTERVAL, () => this.#poll());
    this.#timeoutTimer = this.#member.clock.after(this.#timeout, () => this.finishWaiting());
    return this.#done.promise;
  }

  /** Stops the member as soon as that is safe. */
  stopWhenSafe(): void {
    if (this.hasStarted || !this.#member.running) return;
    this.waitUntilSafeToStop().then(() => {
      if (this.#member.running)
        this.#member.clock.after(STOP_DELAY, () => this.#member.onRemoved());
    });
  }

  /** Records that a peer rejected this member as removed. */
  confirm(peerId: bigint): void {
    this.stopWhenSafe();
    this.#confirmedBy.add(peerId);
    if (this.#peerIds().every((id) => this.#confirmedBy.has(id))) this.finishWaiting();
  }

  /** Ends the wait, if there is one. Idempotent. */
  finishWaiting(): void {
    this.#pollTimer?.cancel();
    this.#timeoutTimer?.cancel();
    this.#done?.resolve();
  }

  #peerIds(): bigint[] {
    const { state, identity } = this.#member;
    return state.membership.members.flatMap(({ id }) => (id === identity.memberId ? [] : [id]));
  }

  #poll(): void {
    for (const id of this.#peerIds())
      if (!this.#confirmedBy.has(id)) this.#member.transport.probeRemoval(id);
  }
}
