// Lets admission plugins and allocators add to a write's transaction and learn its outcome.
import { joinParts, type TxnPart } from "../storage/txn-part.ts";

/** Receives whether the write was stored, or undefined if that is unknown. The result is awaited. */
export type FinishFunc = (stored: boolean | undefined) => Promise<void> | void;

/** Builds operations to commit with the object. Throws a StatusError to reject the write. */
export type TxnPartBuilder = (ending: WriteAttempt) => Promise<TxnPart>;

/** One attempt to write an object. A conflict ends the attempt and starts another. */
export class WriteAttempt {
  readonly #finishFuncs: FinishFunc[] = [];
  readonly #builders: TxnPartBuilder[] = [];

  on(finish: FinishFunc): void {
    this.#finishFuncs.push(finish);
  }

  /** Adds to the object's transaction. The builder runs just before each attempt commits. */
  with(find: TxnPartBuilder): void {
    this.#builders.push(find);
  }

  /** Creates a retry with the same builders. */
  another(): WriteAttempt {
    const ending = new WriteAttempt();
    ending.#builders.push(...this.#builders);
    return ending;
  }

  /** Runs the builders, and joins their results with `own`, the part from the kind's hook. */
  async along(own?: TxnPart): Promise<TxnPart | undefined> {
    const found = own ? [own] : [];
    for (const find of this.#builders) found.push(await find(this));
    return found.length > 0 ? joinParts(found) : undefined;
  }

  /** Calls each finish function once. */
  async finish(stored: boolean | undefined): Promise<void> {
    for (const finish of this.#finishFuncs.splice(0)) await finish(stored);
  }
}
