// Checks Raft's safety properties (figure 3 of the Raft paper) at every step, with a view of all
// members.

import type { StateMachine } from "../../state/machine.ts";
import type { Change } from "../../testing/revisions.ts";
import type { Entry, Position } from "../entry.ts";
import type { Status } from "../types.ts";

/** Thrown when a simulation step violates a Raft safety invariant. */
export class Violation extends Error {
  override name = "Violation";
}

interface AppendedEntry {
  entry: Entry;
  prevTerm: number;
}

const same = (a: Entry, b: Entry) =>
  a.term === b.term && a.type === b.type && Buffer.compare(a.data, b.data) === 0;

export class Observer {
  readonly #leaders = new Map<number, bigint>();
  /** By index, then by term. */
  readonly #appended: Map<number, AppendedEntry>[] = [];
  /**
   * By index: the committed entry's term, and the lowest term in which a member saw it committed.
   */
  readonly #committed: ({ term: number; committedInTerm: number } | undefined)[] = [];
  /** By index: the entry that was first applied. */
  readonly #applied: Entry[] = [];
  /** Proposals that were reported as dropped. */
  readonly #refused = new Set<number>();
  /** The store's changes in revision order. */
  readonly history: Change[] = [];
  #revision = 1;

  /** The highest index that any member knows to be committed. */
  get commitIndex(): number {
    return Math.max(0, this.#committed.length - 1);
  }

  /**
   * Checks election safety and leader completeness. `termAt` returns the term of a log entry, or
   * Infinity if it is in a snapshot.
   */
  onLeader(id: bigint, { term }: Status, termAt: (index: number) => number | undefined): void {
    const other = this.#leaders.get(term);
    if (other === id) return;
    if (other !== undefined)
      throw new Violation(`election safety: ${id} and ${other} both lead in term ${term}`);
    this.#leaders.set(term, id);
    for (let index = this.#committed.length - 1; index > 0; index--) {
      const committed = this.#committed[index];
      // A leader only needs the entries committed in earlier terms. Delayed votes can elect it
      // after a later term has committed more.
      if (!committed || committed.committedInTerm >= term) continue;
      const leaderEntryTerm = termAt(index);
      if (leaderEntryTerm === Infinity) return;
      if (leaderEntryTerm !== committed.term) {
        throw new Violation(
          `leader completeness: ${id} leads in term ${term} and has not entry ${index} of term ${committed.term}`,
        );
      }
    }
  }

  /**
   * Checks log matching: an index and a term identify an entry and its predecessor. It only covers
   * entries that were sent or recovered from disk.
   */
  onAppend(id: bigint, { term }: Position, entries: readonly Entry[]): void {
    let prevTerm = term;
    for (const entry of entries) {
      this.#append(id, entry, prevTerm);
      prevTerm = entry.term;
    }
  }

  #append(id: bigint, entry: Entry, prevTerm: number): void {
    this.#appended[entry.index] ??= new Map();
    const terms = this.#appended[entry.index]!;
    const seen = terms.get(entry.term);
    if (!seen) terms.set(entry.term, { entry, prevTerm });
    else if (!same(seen.entry, entry))
      throw new Violation(
        `log matching: ${id} has another entry ${entry.index} of term ${entry.term}`,
      );
    else if (prevTerm !== seen.prevTerm) {
      throw new Violation(
        `log matching: before entry ${entry.index} of term ${entry.term}, ${id} has term ${prevTerm}, not ${seen.prevTerm}`,
      );
    }
  }

  /** Checks that all members commit the same entry at an index. */
  onCommit(id: bigint, index: number, term: number | undefined, committedInTerm: number): void {
    if (term === undefined)
      throw new Violation(`${id} commits entry ${index}, which it has not got`);
    const seen = this.#committed[index];
    if (seen && seen.term !== term) {
      throw new Violation(
        `state machine safety: ${id} commits entry ${index} of term ${term}, another one of term ${seen.term}`,
      );
    }
    if (!seen || committedInTerm < seen.committedInTerm)
      this.#committed[index] = { term, committedInTerm };
  }

  /** State machine safety: no two members apply different entries at one index. */
  onApply(id: bigint, entry: Entry): void {
    const seen = this.#applied[entry.index];
    if (!seen) this.#applied[entry.index] = entry;
    else if (!same(seen, entry)) {
      throw new Violation(
        `state machine safety: ${id} applies entry ${entry.index} of term ${entry.term}, another one has term ${seen.term}`,
      );
    }
  }

  onRefused(proposal: number): void {
    this.#refused.add(proposal);
  }

  /** Checks that a dropped proposal is never applied. */
  onProposalApplied(id: bigint, proposal: number): void {
    if (this.#refused.has(proposal))
      throw new Violation(`${id} applies proposal ${proposal}, which was refused`);
  }

  /** Checks that a read's index covers everything committed before the read started. */
  onReadIndex(id: bigint, index: number, minIndex: number): void {
    if (index < minIndex)
      throw new Violation(
        `stale read: ${id} may read at ${index}, and ${minIndex} were committed before it asked`,
      );
  }

  /** Checks that a member still has the value of every revision that it has not compacted. */
  checkOldRevisions(id: bigint, { mvcc }: StateMachine): void {
    for (const { key, value, revision } of this.history) {
      if (value === null || revision < mvcc.compactRevision || revision > mvcc.revision) continue;
      const found = mvcc.keys.find(key)?.at(revision);
      if (!found || text(found.value) !== value)
        throw new Violation(`${id} has lost the value of ${key} at revision ${revision}`);
    }
  }

  /** Records new revisions before they are compacted. */
  recordRevisions({ mvcc }: StateMachine): void {
    while (this.#revision < mvcc.revision) {
      const revision = ++this.#revision;
      mvcc.log.visit(revision, ({ type, kv }) => {
        this.history.push({
          key: text(kv.key),
          value: type === "put" ? text(kv.value) : null,
          revision,
        });
      });
    }
  }
}

const text = (b: Uint8Array) => Buffer.from(b).toString("latin1");
