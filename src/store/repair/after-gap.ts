// Determines which branch each transaction took when earlier log entries are lost.
//
// After a gap, revisions differ from those that clients saw, so a comparison with a key's mod revision would always
// fail. But each successful write of a key compared with a higher revision than the one before it, and each that failed
// did not. That distinguishes them without knowing what the lost entries were.
import { keyText } from "../mvcc/key.ts";
import type { Compare, Op, TxnRequest } from "../mvcc/types.ts";

const isModRevisionCompare = (c: Compare): c is Compare & { value: number } =>
  c.target === "modRevision" && c.op === "=" && c.value > 0 && !c.end?.length;

const writtenKeys = (ops: readonly Op[]): string[] =>
  ops.flatMap((op) => (op.type === "put" || op.type === "delete" ? keyText(op.key) : []));

export class AfterGap {
  /** The highest revision that a client compared with. */
  highestSeen = 0;
  /** For each key, a revision that its mod revision is known to exceed. A comparison with this or a lower one has failed. */
  readonly #staleRevisions = new Map<string, number>();
  readonly #absentUntil: number;

  /**
   * @param versions the keys that exist when the gap begins
   * @param absentUntil a revision at which all other keys did not exist; 0 if some are lost
   */
  constructor(versions: Iterable<{ text: string; modRevision: number }>, absentUntil: number) {
    for (const { text, modRevision } of versions) this.#staleRevisions.set(text, modRevision - 1);
    this.#absentUntil = absentUntil;
  }

  #staleRevisionOf(key: string): number {
    return this.#staleRevisions.get(key) ?? this.#absentUntil;
  }

  /** @param apply carries out a transaction, and returns whether its comparisons held */
  replay(txn: TxnRequest, apply: (txn: TxnRequest) => boolean): void {
    const guards = txn.compare.filter(isModRevisionCompare);
    for (const { value } of guards) this.highestSeen = Math.max(this.highestSeen, value);
    if (guards.some(({ key, value }) => value <= this.#staleRevisionOf(keyText(key))))
      return void apply({ compare: [], success: txn.failure, failure: [] });
    if (!apply({ compare: txn.compare.filter((c) => !isModRevisionCompare(c)), success: txn.success, failure: txn.failure })) return;
    const written = writtenKeys(txn.success);
    for (const { key, value } of guards) this.#staleRevisions.set(keyText(key), written.includes(keyText(key)) ? value : value - 1);
  }
}
