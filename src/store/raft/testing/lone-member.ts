// Member 1 of a cluster whose other members the test plays, so that messages can arrive in any
// order.
import { encodeConfChange } from "../configuration.ts";
import { type Entry, EntryType } from "../entry.ts";
import type { Message } from "../messages.ts";
import { Raft } from "../raft.ts";
import type { ConfChange, RaftConfig, ReadState, StoredState } from "../types.ts";
import { messageText } from "./text.ts";

/** A message for member 1. By default, it has that member's term. */
export type Incoming<M = Message> = M extends Message
  ? Omit<M, "to" | "term"> & { term?: number }
  : never;

export const changeEntry = (index: number, term: number, change: ConfChange): Entry => ({
  index,
  term,
  type: EntryType.confChange,
  data: encodeConfChange(change),
});

export class LoneMember {
  readonly raft: Raft;
  readonly reads: ReadState[] = [];
  /** Milliseconds. */
  now = 0;

  /** The member starts long after it last heard from a leader. */
  constructor(stored: StoredState, options: Partial<RaftConfig> = {}) {
    this.raft = new Raft({ ...options, id: 1n, random: () => 0, clock: () => this.now }, stored);
    this.now = 60_000;
  }

  /** Writes and applies all that is ready. Returns the messages, such as "2: vote t3 log 2/2". */
  settle(): string[] {
    const { raft } = this;
    const sent: string[] = [];
    for (let ready = raft.ready(); ready; ready = raft.ready()) {
      sent.push(...ready.messages.map((m) => `${m.to}: ${messageText(m)}`));
      this.reads.push(...ready.reads);
      if (ready.write !== undefined) raft.reportDurable(ready.write);
      if (ready.committed.length > 0) raft.appliedTo(ready.committed.at(-1)!.index);
    }
    return sent;
  }

  receive(message: Incoming): string[] {
    this.raft.step({ to: 1n, term: this.raft.status.term, ...message });
    return this.settle();
  }

  /** Does not advance the clock. */
  tick(count = 1): string[] {
    for (let i = 0; i < count; i++) this.raft.tick();
    return this.settle();
  }

  campaign(): string[] {
    this.raft.campaign();
    return this.settle();
  }

  /** Makes these members grant their votes in the campaign that has begun. */
  win(...voters: bigint[]): void {
    const term = this.raft.status.term + 1;
    for (const type of ["preVoteResponse", "voteResponse"] as const)
      for (const from of voters) this.receive({ type, from, term, granted: true });
  }

  /** A follower reports that it has the log up to this index. */
  acknowledge(from: bigint, index = this.raft.lastIndex): string[] {
    const accepted = { rejected: false, hintIndex: 0, hintTerm: 0 };
    return this.receive({ type: "appendResponse", from, index, ...accepted });
  }
}
