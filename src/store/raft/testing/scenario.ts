// In-process members whose messages, writes and crashes a script controls.
import { bootstrap } from "../configuration.ts";
import type { Entry, SnapshotMeta } from "../entry.ts";
import type { Message } from "../messages.ts";
import { Raft } from "../raft.ts";
import type { HardState, RaftConfig, Ready, StoredState } from "../types.ts";
import { configurationText, entriesText, hardStateText, messageText } from "./text.ts";

interface PendingWrite {
  write: number;
  snapshot: SnapshotMeta | undefined;
  hardState: HardState | undefined;
  entries: readonly Entry[];
}

export class Member {
  readonly id: bigint;
  readonly options: Partial<RaftConfig>;
  raft: Raft | undefined;
  hardState: HardState;
  base: SnapshotMeta;
  /** The entries on disk. */
  entries: Entry[];
  /** The writes that are not synced yet. */
  pending: PendingWrite[] = [];
  /** Whether the disk only syncs when the script says so. */
  manualSync = false;
  /** Milliseconds by which this member's clock is ahead of the others. */
  clockOffset = 0;

  constructor(id: bigint, stored: StoredState, options: Partial<RaftConfig>) {
    this.id = id;
    this.options = options;
    this.hardState = stored.hardState;
    this.base = stored.base;
    this.entries = [...stored.entries];
  }

  get stored(): StoredState {
    return { hardState: this.hardState, base: this.base, entries: this.entries };
  }

  persist({ snapshot, hardState, entries }: PendingWrite): void {
    if (snapshot) {
      this.base = snapshot;
      this.entries = [];
    }
    if (hardState) this.hardState = hardState;
    if (entries.length > 0)
      this.entries = [...this.entries.filter((e) => e.index < entries[0]!.index), ...entries];
  }
}

/** Milliseconds. */
const TICK = 100;
/** A script fails if it does not stabilize within this many rounds. */
const MAX_ROUNDS = 200;

export class Scenario {
  readonly #members = new Map<bigint, Member>();
  readonly #cut = new Set<string>();
  #network: Message[] = [];
  #clock = 0;
  #out: string[] = [];

  /** Returns the output since the last call. */
  takeOutput(): string {
    const out = this.#out.length > 0 ? this.#out.join("\n") : "nothing";
    this.#out = [];
    return out;
  }

  print(line: string): void {
    this.#out.push(line);
  }

  advanceClock(millis: number): void {
    this.#clock += millis;
  }

  member(id: bigint): Member {
    const member = this.#members.get(id);
    if (!member) throw new Error(`there is no member ${id}`);
    return member;
  }

  get members(): readonly Member[] {
    return [...this.#members.values()];
  }

  add(id: bigint, stored: StoredState, options: Partial<RaftConfig>): void {
    const member = new Member(id, stored, options);
    this.#members.set(id, member);
    this.start(member);
  }

  start(member: Member): void {
    const options: RaftConfig = {
      ...member.options,
      id: member.id,
      random: () => 0,
      clock: () => this.#clock + member.clockOffset,
    };
    member.raft = new Raft(options, member.stored);
    this.#drainReady(member);
  }

  /** Simulates a crash, which loses all unsynced writes. */
  crash(member: Member): void {
    member.raft = undefined;
    member.pending = [];
  }

  cut(link: string): void {
    this.#cut.add(link);
  }

  heal(): void {
    this.#cut.clear();
  }

  /** Advances only this member's clock, by one tick. */
  tick(id: bigint): void {
    this.member(id).clockOffset += TICK;
    this.input(id, (raft) => raft.tick());
  }

  /** Gives an input to a member, and processes its Ready. */
  input<T>(id: bigint, run: (raft: Raft) => T): T | undefined {
    const member = this.member(id);
    if (!member.raft) {
      this.print(`${id} is down`);
      return undefined;
    }
    const result = run(member.raft);
    this.#drainReady(member);
    return result;
  }

  sync(member: Member): void {
    const written = member.pending;
    member.pending = [];
    for (const w of written) member.persist(w);
    const last = written.at(-1);
    if (last && member.raft) {
      if (written.some((w) => w.snapshot)) member.raft.appliedTo(member.base.index);
      member.raft.reportDurable(last.write);
      this.#drainReady(member);
    }
  }

  /**
   * Simulates a full disk. A cluster's only member retracts the entries. A member of a larger
   * cluster keeps them for a retry.
   */
  failPendingWrites(member: Member): void {
    const first = member.pending.flatMap((w) => w.entries)[0];
    const retracted = first !== undefined && member.raft!.retract(first.index);
    this.print(`${member.id} ${retracted ? "takes back" : "keeps"} what its disk refuses`);
    if (retracted) member.pending = [];
    this.#drainReady(member);
  }

  /** Crashes between installing a snapshot and resetting the log. */
  crashInstalling(member: Member): void {
    const snapshot = member.pending.findLast((w) => w.snapshot)?.snapshot;
    if (!snapshot) throw new Error(`${member.id} is not installing a snapshot`);
    member.base = snapshot;
    member.entries = member.entries.filter((e) => e.index > snapshot.index);
    this.crash(member);
  }

  /**
   * Delivers the pending messages, optionally only on these links, but not their responses. Returns
   * their number.
   */
  deliver(links: readonly string[] = []): number {
    const linkOf = (m: Message) => `${m.from}->${m.to}`;
    const chosen = this.#network.filter((m) => links.length === 0 || links.includes(linkOf(m)));
    this.#network = this.#network.filter((m) => !chosen.includes(m));
    for (const m of chosen) this.#arrive(m, linkOf(m));
    return chosen.length;
  }

  /** Drops pending messages. */
  dropMessages(links: readonly string[]): void {
    const lost = this.#network.filter(
      (m) => links.length === 0 || links.includes(`${m.from}->${m.to}`),
    );
    this.#network = this.#network.filter((m) => !lost.includes(m));
    for (const m of lost) this.print(`${m.from}->${m.to} ${messageText(m)} (lost)`);
  }

  stabilize(): void {
    for (let round = 0; this.deliver() > 0; round++) {
      if (round === MAX_ROUNDS) throw new Error(`no rest after ${MAX_ROUNDS} rounds`);
    }
  }

  #arrive(m: Message, link: string): void {
    const member = this.#members.get(m.to);
    if (this.#cut.has(link) || !member?.raft) {
      // Lost heartbeats are too many to print.
      if (m.type !== "heartbeat") this.print(`${link} ${messageText(m)} (lost)`);
      return;
    }
    this.print(`${link} ${messageText(m)}`);
    member.raft.step(m);
    this.#drainReady(member);
    // The transport reports the result of a snapshot.
    if (m.type === "snapshot") this.#members.get(m.from)?.raft?.reportSnapshot(m.to, true);
  }

  #drainReady(member: Member): void {
    for (let ready = member.raft!.ready(); ready; ready = member.raft!.ready())
      this.#processReady(member, ready);
  }

  #processReady(member: Member, ready: Ready): void {
    const { id } = member;
    if (ready.status)
      this.print(
        `${id} is ${ready.status.role}, term ${ready.status.term}, leader ${ready.status.leader || "none"}`,
      );
    if (ready.snapshot)
      this.print(`${id} installs a snapshot at ${ready.snapshot.index}/${ready.snapshot.term}`);
    if (ready.write !== undefined) this.#write(member, ready);
    if (ready.committed.length > 0) {
      this.print(`${id} applies ${entriesText(ready.committed)}`);
      member.raft!.appliedTo(ready.committed.at(-1)!.index);
    }
    if (ready.configuration) this.print(`${id} has ${configurationText(ready.configuration)}`);
    for (const read of ready.reads)
      this.print(`${id} may answer read ${read.context} at ${read.index}`);
    for (const { reason } of ready.refused)
      this.print(`${id} hears that its proposal is refused: ${reason}`);
    this.#network.push(...ready.messages);
    if (!member.manualSync) this.sync(member);
  }

  #write(member: Member, { write, snapshot, hardState, entries }: Ready): void {
    const what = [
      hardState && hardStateText(hardState),
      entries.length > 0 && `[${entriesText(entries)}]`,
    ].filter(Boolean);
    if (what.length > 0) this.print(`${member.id} writes ${what.join(" ")}`);
    member.pending.push({ write: write!, snapshot, hardState, entries });
  }
}

/** Returns a bootstrapped state whose log has entries with these terms. */
export function withLog(
  voters: readonly bigint[],
  terms: readonly number[],
  term: number,
): StoredState {
  const { base } = bootstrap(voters);
  const entries = terms.map(
    (t, i): Entry => ({ index: i + 2, term: t, type: 0, data: Buffer.from(`t${t}`) }),
  );
  return { base, entries, hardState: { term, vote: 0n, commit: base.index } };
}
