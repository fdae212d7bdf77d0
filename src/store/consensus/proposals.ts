// Tracks this member's proposals until they are applied.
import type { Command } from "../model/command.ts";
import type { ProposalCallbacks } from "../model/consensus.ts";
import { Refused } from "../mvcc/errors.ts";
import { proposalNumberOf, writeEnvelope } from "./envelope.ts";

/** The limits of one batch. */
const BATCH_ENTRIES = 1024;
const BATCH_BYTES = 4 * 1024 * 1024;
/** The limits of all pending proposals, which pile up while the disk or the leader is slow. */
const MAX_PENDING = 65_536;
const MAX_PENDING_BYTES = 256 * 1024 * 1024;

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

const bytesOf = (proposals: readonly Proposal[]): number =>
  proposals.reduce((sum, { data }) => sum + data.length, 0);

export class Proposals {
  /** Distinguishes this process's proposals from all others. */
  readonly #origin = crypto.getRandomValues(new Uint8Array(8));
  #lastNumber = 0;
  /** Proposals that have not been given to Raft yet, or that it has refused for now. */
  #waiting: Proposal[] = [];
  /** Indexed and ordered by number. */
  readonly #inflight = new Map<number, Proposal>();
  /** The encoded size of the proposals in `#waiting` and `#inflight`. */
  #bytes = 0;
  /** The number of failed proposals. */
  failures = 0;

  get size(): number {
    return this.#waiting.length + this.#inflight.size;
  }

  get isFull(): boolean {
    return this.size >= MAX_PENDING || this.#bytes >= MAX_PENDING_BYTES;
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
    this.#bytes += data.length;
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
    let sum = 0;
    for (; n < this.#waiting.length && n < BATCH_ENTRIES && sum < BATCH_BYTES; n++)
      sum += this.#waiting[n]!.data.length;
    this.#bytes -= sum;
    if (n < this.#waiting.length) return this.#waiting.splice(0, n);
    const all = this.#waiting;
    this.#waiting = [];
    return all;
  }

  /** Records that Raft accepted a batch. */
  markInflight(batch: readonly Proposal[], context?: number): void {
    for (const p of batch) {
      this.#inflight.set(p.number, p);
      this.#bytes += p.data.length;
      if (context !== undefined) p.context = context;
    }
  }

  /** Returns a batch to the front of the queue. */
  requeue(batch: Proposal[]): void {
    this.#bytes += bytesOf(batch);
    this.#waiting = this.#waiting.length > 0 ? [...batch, ...this.#waiting] : batch;
  }

  /** Requeues the forwarded batches that the leader rejected. */
  requeueRejected(contexts: ReadonlySet<number>): void {
    const requeued = [...this.#inflight.values()].filter(
      (p) => p.context !== undefined && contexts.has(p.context),
    );
    for (const p of requeued) {
      this.#deleteInflight(p);
      p.context = undefined;
    }
    this.requeue(requeued);
  }

  /** Removes and returns an entry's proposal, or undefined if another member proposed it. */
  removeInflight(data: Uint8Array): Proposal | undefined {
    const number = proposalNumberOf(data, this.#origin);
    if (number === 0) return undefined;
    const found = this.#inflight.get(number);
    if (found) this.#deleteInflight(found);
    return found;
  }

  #deleteInflight({ number, data }: Proposal): void {
    this.#inflight.delete(number);
    this.#bytes -= data.length;
  }

  /** Rejects the proposals that were submitted no later than `before`, oldest first. */
  expire(before: number, reason: (p: Proposal) => Refused): void {
    for (const p of this.#inflight.values()) {
      if (p.submittedAt > before) break;
      this.#deleteInflight(p);
      this.fail(p, reason(p));
    }
    let n = 0;
    while (n < this.#waiting.length && this.#waiting[n]!.submittedAt <= before) n++;
    const expired = this.#waiting.splice(0, n);
    this.#bytes -= bytesOf(expired);
    for (const p of expired) this.fail(p, reason(p));
  }

  fail(proposal: Proposal, error: Refused): void {
    this.failures++;
    proposal.callbacks.reject(error);
  }

  rejectAll(error: Refused): void {
    const all = [...this.#inflight.values(), ...this.#waiting.splice(0)];
    this.#inflight.clear();
    this.#bytes = 0;
    for (const p of all) this.fail(p, error);
  }
}
