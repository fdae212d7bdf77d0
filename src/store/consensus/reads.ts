// Batches linearizable reads: those that arrive during a ReadIndex round share the next one (the
// Raft dissertation, 6.4).

interface ReadBatch {
  readonly since: number;
  count: number;
  readonly done: Promise<void>;
  resolve(): void;
  reject(error: Error): void;
}

/** Reads within this many milliseconds share a promise. */
const BATCH_WINDOW = 1;

interface Round {
  readonly context: number;
  /** When the request was sent, for retries. */
  readonly sentAt: number;
  readonly reads: ReadBatch[];
}

/**
 * ReadIndex request IDs (contexts) start at a random value, so that they are not reused after a
 * restart.
 */
const firstContext = () => Math.floor(Math.random() * 2 ** 48);

export class ReadIndexBatcher {
  #nextContext = firstContext();
  /** The number of failed reads, for metrics. */
  failures = 0;
  #waiting: ReadBatch[] = [];
  #round: Round | undefined;
  /** Confirmed rounds whose read index is not applied yet, ordered by index. */
  #answered: { index: number; reads: ReadBatch[] }[] = [];

  get pending(): boolean {
    return this.#waiting.length > 0 || this.#round !== undefined;
  }

  add(now: number): Promise<void> {
    const last = this.#waiting.at(-1);
    if (last && now - last.since < BATCH_WINDOW) {
      last.count++;
      return last.done;
    }
    const { promise: done, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.push({ since: now, count: 1, done, resolve, reject });
    return done;
  }

  /** Starts a round if one is needed, and returns its context. */
  startRound(now: number): number | undefined {
    if (this.#round || this.#waiting.length === 0) return undefined;
    this.#round = { context: this.#nextContext++, sentAt: now, reads: this.#waiting };
    this.#waiting = [];
    return this.#round.context;
  }

  /** Abandons the current round if it started before this time. Its reads join the next one. */
  retry(before: number): boolean {
    if (!this.#round || this.#round.sentAt > before) return false;
    this.#waiting = [...this.#round.reads, ...this.#waiting];
    this.#round = undefined;
    return true;
  }

  onReadIndex(context: number, index: number): void {
    if (this.#round?.context !== context) return;
    this.#answered.push({ index, reads: this.#round.reads });
    this.#round = undefined;
  }

  /** Resolves the reads that waited for this index. */
  onApplied(index: number): void {
    if (this.#answered.length === 0) return;
    this.#answered = this.#answered.filter((round) => {
      if (round.index > index) return true;
      for (const read of round.reads) read.resolve();
      return false;
    });
  }

  /** Rejects the reads that started before this time. */
  expire(before: number, reason: () => Error): void {
    const rejectExpired = (reads: ReadBatch[]) =>
      reads.filter((read) => {
        if (read.since > before) return true;
        this.failures += read.count;
        read.reject(reason());
        return false;
      });
    this.#waiting = rejectExpired(this.#waiting);
    if (this.#round) this.#round = { ...this.#round, reads: rejectExpired(this.#round.reads) };
    this.#answered = this.#answered.map((round) => ({
      ...round,
      reads: rejectExpired(round.reads),
    }));
  }

  rejectAll(error: Error): void {
    this.expire(Number.POSITIVE_INFINITY, () => error);
  }
}
