// Determines which branch each transaction took when earlier log entries are lost.
//
// After a gap, revisions differ from those that clients saw, so a comparison with a key's mod
// revision would always fail. Instead, the outcome is inferred from the revision that each
// transaction expected. A successful write of a key expected a higher mod revision than the
// previous successful write did, and a failed write did not. For example, if three writes of a key
// expect mod revisions 7, 7 and 9, the second write failed.
import { keyText } from "../mvcc/key.ts";
import type { Compare, Op, TxnRequest } from "../mvcc/types.ts";

const isModRevisionCompare = (c: Compare): c is Compare & { value: number } =>
  c.target === "modRevision" && c.op === "=" && c.value > 0 && !c.end?.length;

const writtenKeys = (ops: readonly Op[]): string[] =>
  ops.flatMap((op) => (op.type === "put" || op.type === "delete" ? keyText(op.key) : []));

export class GapReplayer {
  /** The highest mod revision that any replayed transaction expected. */
  highestExpectedRevision = 0;
  /**
   * The highest known stale mod revision of each key. A transaction that expected at most this
   * revision must have failed.
   */
  readonly #staleRevisions = new Map<string, number>();
  readonly #absentUntil: number;

  /**
   * @param versions the keys that exist when the gap begins
   * @param absentUntil a revision at which no keys other than `versions` existed, or 0 if
   *   `versions` may be incomplete
   */
  constructor(versions: Iterable<{ keyString: string; modRevision: number }>, absentUntil: number) {
    for (const { keyString, modRevision } of versions)
      this.#staleRevisions.set(keyString, modRevision - 1);
    this.#absentUntil = absentUntil;
  }

  #staleRevisionOf(key: string): number {
    return this.#staleRevisions.get(key) ?? this.#absentUntil;
  }

  /** @param apply carries out a transaction, and returns whether its comparisons held */
  replay(txn: TxnRequest, apply: (txn: TxnRequest) => boolean): void {
    const guards = txn.compare.filter(isModRevisionCompare);
    for (const { value } of guards)
      this.highestExpectedRevision = Math.max(this.highestExpectedRevision, value);
    if (guards.some(({ key, value }) => value <= this.#staleRevisionOf(keyText(key))))
      return void apply({ compare: [], success: txn.failure, failure: [] });
    if (
      !apply({
        compare: txn.compare.filter((c) => !isModRevisionCompare(c)),
        success: txn.success,
        failure: txn.failure,
      })
    )
      return;
    const written = writtenKeys(txn.success);
    for (const { key, value } of guards)
      this.#staleRevisions.set(keyText(key), written.includes(keyText(key)) ? value : value - 1);
  }
}
