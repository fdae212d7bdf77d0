// Replays the WAL at startup. Committed entries are applied as they are read. Only uncommitted
// entries, and recent ones that followers may need, stay in memory.

import { copyBytes } from "../../platform/bytes.ts";
import { decodeBaseRecord } from "../membership/members.ts";
import { decodeCommand } from "../model/codec.ts";
import { Refused } from "../mvcc/errors.ts";
import { applyConfChange, decodeConfChange, isJoint } from "../raft/configuration.ts";
import { type Entry, EntryType, type SnapshotMeta } from "../raft/entry.ts";
import type { HardState, StoredState } from "../raft/types.ts";
import type { SnapshotTrigger } from "../snapshot/trigger.ts";
import type { StateMachine } from "../state/machine.ts";
import { BASE_RECORD, type Identity, type Entry as LogEntry } from "../wal/format.ts";
import type { LogVisitor } from "../wal/read.ts";
import { commandOffset } from "./envelope.ts";

/** The default limits of the entries that are kept for slow followers. */
export const DEFAULT_CATCH_UP_ENTRIES = 5000;
const CATCH_UP_BYTES = 32 * 1024 * 1024;

export class Replay implements LogVisitor {
  /** Whether compacted revisions are freed. */
  prunes = true;
  readonly #state: StateMachine;
  readonly #snapshotTrigger: SnapshotTrigger;
  readonly #now: number;
  readonly #maxCatchUpEntries: number;
  #memberId = 0n;
  #hardState: HardState = { term: 0, vote: 0n, commit: 0 };
  #base: SnapshotMeta;
  /** Applied entries after the base. */
  #catchUpEntries: Entry[] = [];
  #catchUpBytes = 0;
  #uncommitted: Entry[] = [];

  /**
   * @param now the time in milliseconds at which the leases' TTLs start
   * @param catchUp the number of entries to keep for followers
   */
  constructor(state: StateMachine, snapshotTrigger: SnapshotTrigger, now: number, catchUp: number) {
    this.#maxCatchUpEntries = catchUp;
    this.#snapshotTrigger = snapshotTrigger;
    this.#state = state;
    this.#now = now;
    this.#base = {
      index: state.index,
      term: state.term,
      configuration: state.membership.configuration,
    };
  }

  identity({ memberId }: Identity): void {
    this.#memberId = memberId;
  }

  entry(entry: LogEntry): void {
    this.truncate(entry.index);
    if (entry.type === BASE_RECORD) return this.#applyBase(entry);
    if (this.#isSingleMember) {
      // A single member commits an entry by writing it. The data is a view, and is not retained.
      this.#apply(entry as Entry);
      this.#base = {
        index: entry.index,
        term: entry.term,
        configuration: this.#state.membership.configuration,
      };
      return;
    }
    this.#uncommitted.push({ ...(entry as Entry), data: copyBytes(entry.data) });
    this.#applyCommitted();
  }

  hardState(state: HardState): void {
    this.#hardState = state;
    this.#applyCommitted();
  }

  truncate(from: number): void {
    while (this.#uncommitted.length > 0 && this.#uncommitted.at(-1)!.index >= from)
      this.#uncommitted.pop();
  }

  /** Treats all entries as committed, for --force-new-cluster. */
  commitAll(): void {
    this.hardState({ ...this.#hardState, commit: Number.MAX_SAFE_INTEGER });
  }

  /** Returns Raft's initial state. */
  storedState(): StoredState {
    const { index, membership } = this.#state;
    // Old WALs record no membership. The member that wrote such a WAL is treated as the only
    // member.
    const base =
      this.#base.configuration.voters.length > 0
        ? this.#base
        : { ...this.#base, configuration: membership.configuration };
    return {
      hardState: { ...this.#hardState, commit: Math.max(this.#hardState.commit, index) },
      base,
      entries: [...this.#catchUpEntries, ...this.#uncommitted],
      applied: index,
    };
  }

  /**
   * Whether this member is the cluster's only member. Also true for an old WAL that records no
   * membership.
   */
  get #isSingleMember(): boolean {
    const { configuration } = this.#state.membership;
    const { voters, learners } = configuration;
    return (
      this.#catchUpEntries.length === 0 &&
      voters.every((id) => id === this.#memberId) &&
      learners.length === 0 &&
      !isJoint(configuration)
    );
  }

  #applyBase(entry: LogEntry): void {
    const { state, index, term } = { state: this.#state, ...entry };
    state.membership.restore(decodeBaseRecord(entry.data));
    state.advance(index, term);
    this.#base = { index, term, configuration: state.membership.configuration };
  }

  #applyCommitted(): void {
    let n = 0;
    for (
      ;
      n < this.#uncommitted.length && this.#uncommitted[n]!.index <= this.#hardState.commit;
      n++
    ) {
      const entry = this.#uncommitted[n]!;
      this.#apply(entry);
      this.#catchUpEntries.push(entry);
      this.#catchUpBytes += entry.data.length;
    }
    if (n > 0) this.#uncommitted.splice(0, n);
    if (
      this.#catchUpEntries.length > 2 * this.#maxCatchUpEntries ||
      this.#catchUpBytes > CATCH_UP_BYTES
    )
      this.#trim();
  }

  #trim(): void {
    let n = 0;
    for (
      ;
      n < this.#catchUpEntries.length &&
      (this.#catchUpEntries.length - n > this.#maxCatchUpEntries ||
        this.#catchUpBytes > CATCH_UP_BYTES / 2);
      n++
    ) {
      const { index, term, type, data } = this.#catchUpEntries[n]!;
      const { configuration } = this.#base;
      const next =
        type === EntryType.confChange
          ? applyConfChange(configuration, decodeConfChange(data))
          : configuration;
      this.#base = { index, term, configuration: next };
      this.#catchUpBytes -= data.length;
    }
    this.#catchUpEntries.splice(0, n);
  }

  #apply({ index, term, type, data }: Entry): void {
    const state = this.#state;
    this.#snapshotTrigger.recordEntry(data.length);
    if (type === EntryType.empty) return state.advance(index, term);
    if (type === EntryType.confChange) {
      state.membership.apply(decodeConfChange(data));
      return state.advance(index, term);
    }
    try {
      const command = decodeCommand(data, commandOffset(data));
      state.apply(index, term, command, this.#now);
      // A start must not hold more history than the running member did.
      if (command.type === "compact" && this.prunes) state.mvcc.prune();
    } catch (error) {
      // The command failed the same way when it was first applied.
      if (!(error instanceof Refused)) throw error;
    }
  }
}
