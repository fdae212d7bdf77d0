// Lets admission plugins and allocators add to a write's transaction and learn its outcome.
import { mergeTxnParts, type TxnPart } from "../storage/txn-part.ts";

/**
 * Receives whether the write was stored, or undefined if that is unknown. The result is awaited.
 */
export type FinishFunc = (stored: boolean | undefined) => Promise<void> | void;

/** Builds operations to commit with the object. Throws a StatusError to reject the write. */
export type TxnPartBuilder = (attempt: WriteAttempt) => Promise<TxnPart>;

/** One attempt to write an object. A conflict ends the attempt and starts another. */
export class WriteAttempt {
  readonly #finishFuncs: FinishFunc[] = [];
  readonly #builders: TxnPartBuilder[] = [];

  onFinish(finish: FinishFunc): void {
    this.#finishFuncs.push(finish);
  }

  /** Adds to the object's transaction. The builder runs just before each attempt commits. */
  addToTxn(build: TxnPartBuilder): void {
    this.#builders.push(build);
  }

  /** Creates a retry with the same builders. */
  retry(): WriteAttempt {
    const attempt = new WriteAttempt();
    attempt.#builders.push(...this.#builders);
    return attempt;
  }

  /** Runs the builders, and joins their results with `hookPart`, the part from the kind's hook. */
  async buildTxnPart(hookPart?: TxnPart): Promise<TxnPart | undefined> {
    const parts = hookPart ? [hookPart] : [];
    for (const build of this.#builders) parts.push(await build(this));
    return parts.length > 0 ? mergeTxnParts(parts) : undefined;
  }

  /** Calls each finish function once. */
  async finish(stored: boolean | undefined): Promise<void> {
    for (const finish of this.#finishFuncs.splice(0)) await finish(stored);
  }
}
