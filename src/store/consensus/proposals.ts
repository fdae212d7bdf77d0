// Tracks this member's proposals until they are applied.
import type { Command } from "../model/command.ts";
import type { ProposalCallbacks } from "../model/consensus.ts";
import { Refused } from "../mvcc/errors.ts";
import { proposalNumberOf, writeEnvelope } from "./envelope.ts";

/** The limits of one batch. */
const BATCH_ENTRIES = 1024;
const BATCH_BYTES = 4 * 1024 * 1024;
const MAX_PENDING = 65_536;

export interface Proposal {
  readonly command: Command;
  /** The envelope, followed by the encoded command. */
  readonly data: Uint8Array;
  readonly number: number;
  /** Identifies the batch if it was forwarded to the leader. */
  context: number | undefined;
  /** When the proposal was submitted, in `Clock.elapsed()` milliseconds. */
  readonly submittedAt: number;
  readonly callbacks: ProposalCallbacks<unknown>;
}

export class Proposals {
  /** Distinguishes this process's proposals from all others. */
  readonly #origin = crypto.getRandomValues(new Uint8Array(8));
  #lastNumber = 0;
  /** Proposals that have not been given to Raft yet, or that it has refused for now. */
  #waiting: Proposal[] = [];
  /** Indexed and ordered by number. */
  readonly #inflight = new Map<number, Proposal>();
  /** The number of failed proposals. */
  failures = 0;

  get size(): number {
    return this.#waiting.length + this.#inflight.size;
  }

  get isFull(): boolean {
    return this.size >= MAX_PENDING;
  }

  get queuedCount(): number {
    return this.#waiting.length;
  }

  /**
   * @param data the encoded command, with space for the envelope in front
   * @param submittedAt milliseconds on the member's clock
   */
  add(
    command: Command,
    data: Uint8Array,
    submittedAt: number,
    callbacks: ProposalCallbacks<unknown>,
  ): void {
    const number = ++this.#lastNumber;
    writeEnvelope(data, this.#origin, number);
    this.#waiting.push({ command, data, number, context: undefined, submittedAt, callbacks });
  }

  /**
   * Dequeues the next batch, and rejects the decisions of an earlier leadership in it.
   *
   * @param leaderTerm the current term, if this member leads
   */
  dequeueBatch(leaderTerm: number | undefined): Proposal[] {
    return this.#dequeue().filter((proposal) => {
      if ((proposal.callbacks.leaderTerm ?? leaderTerm) === leaderTerm) return true;
      this.fail(proposal, new Refused("not-leader"));
      return false;
    });
  }

  #dequeue(): Proposal[] {
    let n = 0;
    for (let sum = 0; n < this.#waiting.length && n < BATCH_ENTRIES && sum < BATCH_BYTES; n++)
      sum += this.#waiting[n]!.data.length;
    if (n < this.#waiting.length) return this.#waiting.splice(0, n);
    const all = this.#waiting;
    this.#waiting = [];
    return all;
  }

  /** Records that Raft accepted a batch. */
  markInflight(batch: readonly Proposal[], context?: number): void {
    for (const p of batch) {
      this.#inflight.set(p.number, p);
      if (context !== undefined) p.context = context;
    }
  }

  /** Returns a batch to the front of the queue. */
  requeue(batch: Proposal[]): void {
    this.#waiting = this.#waiting.length > 0 ? [...batch, ...this.#waiting] : batch;
  }

  /** Requeues the forwarded batches that the leader rejected. */
  requeueRejected(contexts: ReadonlySet<number>): void {
    const requeued = [...this.#inflight.values()].filter(
      (p) => p.context !== undefined && contexts.has(p.context),
    );
    for (const p of requeued) {
      this.#inflight.delete(p.number);
      p.context = undefined;
    }
    this.requeue(requeued);
  }

  /** Removes and returns an entry's proposal, or undefined if another member proposed it. */
  removeInflight(data: Uint8Array): Proposal | undefined {
    const number = proposalNumberOf(data, this.#origin);
    if (number === 0) return undefined;
    const found = this.#inflight.get(number);
    if (found) this.#inflight.delete(number);
    return found;
  }

  /** Rejects the proposals that were submitted no later than `before`, oldest first. */
  expire(before: number, reason: (p: Proposal) => Refused): void {
    for (const p of this.#inflight.values()) {
      if (p.submittedAt > before) break;
      this.#inflight.delete(p.number);
      this.fail(p, reason(p));
    }
    let n = 0;
    while (n < this.#waiting.length && this.#waiting[n]!.submittedAt <= before) n++;
    for (const p of this.#waiting.splice(0, n)) this.fail(p, reason(p));
  }

  fail(proposal: Proposal, error: Refused): void {
    this.failures++;
    proposal.callbacks.reject(error);
  }

  rejectAll(error: Refused): void {
    const all = [...this.#inflight.values(), ...this.#waiting.splice(0)];
    this.#inflight.clear();
    for (const p of all) this.fail(p, error);
  }
}
