// A simulated process. It drives the real Raft core and state machine, as consensus/driver.ts does.
import { decodeCommand } from "../../model/codec.ts";
import type { Command } from "../../model/command.ts";
import { Refused } from "../../mvcc/errors.ts";
import type { TxnRequest } from "../../mvcc/types.ts";
import { StateMachine } from "../../state/machine.ts";
import { FakeCodec, ManualTasks, newEagerCompressor } from "../../testing/compression.ts";
import { emptyConfiguration, membersOf } from "../configuration.ts";
import { type Configuration, type Entry, EntryType, type ReadMode } from "../entry.ts";
import { Raft } from "../raft.ts";
import type { ConfChange, Ready, Status, StoredState } from "../types.ts";
import { type Frame, type SavedState, SimDisk } from "./disk.ts";
import { Violation } from "./invariants.ts";
import type { Packet } from "./network.ts";
import { Random } from "./random.ts";
import { type RequestResult, Requests, TAG_SIZE, tagOf } from "./requests.ts";
import { SimScratch } from "./scratch.ts";
import { loadSnapshot, saveSnapshot } from "./snapshots.ts";
import type { World } from "./world.ts";

/** Milliseconds after which a full disk is tried again. */
const DISK_RETRY = 30;

export class Machine {
  readonly id: bigint;
  readonly disk: SimDisk;
  readonly #world: World<Machine>;
  /** The rate and the offset of the machine's clock. */
  readonly #rate: number;
  readonly #offset: number;
  #raft: Raft | undefined;
  #state = new StateMachine();
  /** The background work of the value compressor. One task runs before each entry is applied. */
  readonly #compressionTasks = new ManualTasks();
  #scratch: SimScratch | undefined;
  /** The faults of the scratch file change nothing else, so they have their own generator. */
  readonly #scratchRandom: Random;
  #epoch = 0;
  #pausedUntil = 0;
  /** Inputs that arrived while the process was paused. */
  #backlog: (() => void)[] = [];
  readonly #requests: Requests;
  /** The terms of the machine's log, by index. A snapshot covers everything below the base. */
  #terms: number[] = [];
  #base = 0;
  #commit = 0;
  /** The applied configuration. */
  #configuration: Configuration;
  /** Received snapshots by index, until Raft decides whether to install them. */
  #received = new Map<number, SavedState>();
  /**
   * Snapshots being installed, keyed by the sequence number of the disk write that persists them.
   */
  readonly #installs = new Map<number, SavedState>();
  /** Whether the member was removed and permanently shut down. */
  retired = false;

  constructor(world: World<Machine>, id: bigint, stored: StoredState) {
    this.#world = world;
    this.id = id;
    this.disk = new SimDisk(world.random, world.schedule, stored, {
      synced: (write) => this.#input((raft) => this.#onSynced(raft, write)),
      failed: (frames, broken) => this.#input((raft) => this.#onWriteFailed(raft, frames, broken)),
    });
    this.#requests = new Requests(id, world, (millis, run) =>
      this.#after(millis, () => this.#input(run)),
    );
    this.#rate = world.nextClockRate();
    this.#offset = world.random.between(0, 1e6);
    this.#scratchRandom = new Random(Math.floor(this.#offset));
    this.#configuration = stored.base.configuration;
  }

  get up(): boolean {
    return this.#raft !== undefined;
  }

  get raft(): Raft | undefined {
    return this.#raft;
  }

  get isLeader(): boolean {
    return this.#raft?.status.role === "leader";
  }

  get isPaused(): boolean {
    return this.#world.schedule.now < this.#pausedUntil;
  }

  get state(): StateMachine {
    return this.#state;
  }

  start(): void {
    if (this.retired) return;
    const { stored, snapshot } = this.disk.read();
    this.#world.trace(
      () =>
        `${this.id} starts at ${stored.base.index}+${stored.entries.length}, term ${stored.hardState.term}`,
    );
    this.#epoch++;
    this.#load(snapshot);
    const { random, options, observer } = this.#world;
    this.#raft = new Raft(
      { ...options, id: this.id, random: random.next, clock: () => this.#clock() },
      stored,
    );
    const entries = stored.entries.slice(0, Math.max(0, this.#raft.lastIndex - stored.base.index));
    this.#terms = [];
    this.#base = this.#commit = stored.base.index;
    for (const e of entries) this.#terms[e.index] = e.term;
    observer.onAppend(this.id, stored.base, entries);
    this.#configuration = stored.base.configuration;
    this.#input(() => {});
    this.#scheduleTick();
  }

  crash(): void {
    this.#world.trace(() => `${this.id} crashes`);
    this.#epoch++;
    this.#raft = undefined;
    this.disk.crash();
    this.#backlog = [];
    this.#pausedUntil = 0;
    this.#requests.clear();
    this.#received.clear();
    this.#installs.clear();
  }

  /** Pauses the process, like SIGSTOP. */
  pause(millis: number): void {
    const until = this.#world.schedule.now + millis;
    if (!this.#raft || until <= this.#pausedUntil) return;
    this.#world.trace(() => `${this.id} is stopped for ${millis.toFixed(0)} ms`);
    this.#pausedUntil = until;
    this.#after(millis, () => {
      if (this.isPaused) return;
      const backlog = this.#world.random.shuffled(this.#backlog);
      this.#backlog = [];
      for (const run of backlog) run();
    });
  }

  /** Shuts a removed member down permanently. */
  retire(): void {
    this.#world.trace(() => `${this.id} is switched off for good`);
    if (this.up) this.crash();
    this.retired = true;
  }

  /** Passes a message from the network to Raft. */
  receive({ message, state }: Packet): void {
    this.#input((raft) => {
      if (message.type === "snapshot" && state) this.#received.set(message.meta.index, state);
      raft.step(message);
    });
  }

  /**
   * Proposes a command. `answer` is called if it is rejected, or applied here before the process
   * crashes.
   */
  propose(command: Command, answer: (answer: RequestResult) => void): void {
    this.#input((raft) => this.#requests.propose(raft, command, answer));
  }

  /** Performs a linearizable read. */
  read(txn: TxnRequest, mode: ReadMode, answer: (answer: RequestResult) => void): void {
    this.readIndex(
      mode,
      () => answer({ ok: this.#state.read(txn) }),
      (refused) => answer({ refused }),
    );
  }

  /** Requests a read index without reading anything. */
  readIndex(
    mode: ReadMode,
    done: () => void = () => {},
    refuse: (reason: string) => void = () => {},
  ): void {
    const minIndex = this.#world.observer.commitIndex;
    this.#input((raft) => this.#requests.read(raft, mode, minIndex, done, refuse));
  }

  proposeConfChange(change: ConfChange): void {
    this.#input((raft) => {
      const proposed = raft.proposeConfChange(change);
      const what = change.changes.map((c) => `${c.type} ${c.id}`).join(", ") || "leave";
      this.#world.trace(
        () =>
          `${this.id} proposes to change members: ${what} (${change.transition}): ${JSON.stringify(proposed, bigintReplacer)}`,
      );
    });
  }

  transfer(target: bigint): void {
    this.#input((raft) => {
      const started = raft.transferLeader(target);
      this.#world.trace(() => `${this.id} hands leadership to ${target}: ${started}`);
    });
  }

  /** Delivers several ticks at once. */
  tickBurst(ticks: number): void {
    this.#input((raft) => this.#tick(raft, ticks));
  }

  #tick(raft: Raft, ticks: number): void {
    for (let i = 0; i < ticks; i++) raft.tick();
  }

  campaign(): void {
    this.#input((raft) => raft.campaign());
  }

  /** Takes a snapshot and compacts the log. */
  snapshot(): void {
    this.#input((raft) => {
      const saved = this.#saveSnapshot(raft);
      if (!saved) return;
      this.#world.trace(() => `${this.id} takes a snapshot at ${saved.meta.index}`);
      this.disk.save(saved);
      raft.compact(saved.meta.index);
    });
  }

  #clock(): number {
    return this.#offset + this.#world.schedule.now * this.#rate;
  }

  /** Schedules a callback that a crash cancels. */
  #after(millis: number, run: () => void): void {
    const epoch = this.#epoch;
    this.#world.schedule.after(millis, () => {
      if (epoch === this.#epoch) run();
    });
  }

  #scheduleTick(): void {
    const { random, options } = this.#world;
    // Ticks may be late, or come in bursts.
    const late = random.chance(0.02) ? random.between(0, options.tickMillis) : 0;
    const ticks = random.chance(0.002) ? 1 + random.below(20) : 1;
    this.#after(options.tickMillis / this.#rate + late, () => {
      this.#input((raft) => {
        this.#tick(raft, ticks);
        this.#scheduleTick();
      });
    });
  }

  #input(run: (raft: Raft) => void): void {
    const epoch = this.#epoch;
    if (!this.#raft) return;
    if (this.isPaused) {
      this.#backlog.push(() => {
        if (epoch === this.#epoch) this.#input(run);
      });
      return;
    }
    run(this.#raft);
    this.#pump(this.#raft);
  }

  #pump(raft: Raft): void {
    for (let ready = raft.ready(); ready; ready = raft.ready()) this.#processReady(raft, ready);
    this.#checkCommit(raft);
  }

  #processReady(raft: Raft, ready: Ready): void {
    const { trace, events } = this.#world;
    if (ready.status) this.#onStatusChange(ready.status);
    if (ready.configuration) {
      trace(
        () => `${this.id} has configuration ${JSON.stringify(ready.configuration, bigintReplacer)}`,
      );
      events.onConfigurationChange(this);
    }
    if (ready.write !== undefined) this.#write(ready);
    this.#checkCommit(raft);
    if (ready.status?.role === "leader") {
      this.#world.observer.onLeader(this.id, ready.status, (index) =>
        index <= this.#base ? Infinity : this.#terms[index],
      );
    }
    if (ready.status) events.onStatusChange(this, ready.status);
    for (const message of ready.messages) this.#send(raft, message);
    for (const entry of ready.committed) this.#apply(raft, entry);
    if (ready.committed.length > 0) raft.appliedTo(ready.committed.at(-1)!.index);
    for (const refused of ready.refused) this.#requests.onDropped(raft, refused);
    for (const { context, index } of ready.reads) this.#requests.setReadIndex(context, index);
    this.#requests.answerReads(() => this.#state.index);
  }

  #onStatusChange({ role, term, leader }: Status): void {
    this.#world.trace(() => `${this.id} is ${role} in term ${term}, leader ${leader}`);
    this.#requests.leaderChanged();
  }

  #checkCommit(raft: Raft): void {
    const { commit, status } = raft;
    if (commit < this.#commit)
      throw new Violation(
        `monotone commit: ${this.id} went back from ${this.#commit} to ${commit}`,
      );
    if (commit === this.#commit) return;
    for (let i = Math.max(this.#commit, this.#base) + 1; i <= commit; i++) {
      this.#world.observer.onCommit(this.id, i, this.#terms[i], status.term);
    }
    this.#commit = commit;
    if (status.role === "leader") this.#world.events.onCommit(this);
  }

  #write({ write, snapshot, hardState, entries }: Ready): void {
    const saved = snapshot && this.#received.get(snapshot.index);
    if (snapshot) {
      if (!saved)
        throw new Violation(
          `${this.id} is to install a snapshot at ${snapshot.index} that it never received`,
        );
      this.#installs.set(write!, saved);
      this.#base = snapshot.index;
      this.#terms = [];
      this.#world.events.onSnapshotInstall(this);
    }
    this.#received.clear();
    if (entries.length > 0) this.#terms.length = entries[0]!.index;
    for (const entry of entries) this.#terms[entry.index] = entry.term;
    this.disk.write({ write: write!, snapshot: saved, hardState, entries });
  }

  #onSynced(raft: Raft, write: number): void {
    for (const [at, saved] of this.#installs) {
      if (at > write) continue;
      this.#installs.delete(at);
      this.#world.trace(() => `${this.id} installs the snapshot at ${saved.meta.index}`);
      this.#load(saved);
      raft.appliedTo(saved.meta.index);
      this.#applyConfiguration(saved.meta.configuration);
    }
    raft.reportDurable(write);
  }

  /**
   * As in the driver, a single member with a full disk retracts the failed entries. In a larger
   * cluster, the write is retried.
   */
  #onWriteFailed(raft: Raft, frames: readonly Frame[], broken: boolean): void {
    this.#world.trace(() => `the disk of ${this.id} ${broken ? "breaks" : "is full"}`);
    const isOnlyMember =
      this.isLeader && membersOf(raft.configuration).every((id) => id === this.id);
    const entries = frames.flatMap((f) => f.entries);
    if (!broken && (entries.length === 0 ? isOnlyMember : raft.retract(entries[0]!.index))) {
      this.disk.discard();
      for (const entry of entries)
        if (entry.type === EntryType.normal) this.#requests.refuse(tagOf(entry), "no-space");
      return;
    }
    if (!broken) this.#after(DISK_RETRY, () => this.#input(() => this.disk.retry()));
    const [next] = raft.followers
      .filter((f) => !f.learner && f.active)
      .sort((a, b) => b.match - a.match);
    if (next) raft.transferLeader(next.id);
  }

  #send(raft: Raft, message: Ready["messages"][number]): void {
    const { network, random, observer } = this.#world;
    if (message.type !== "snapshot") {
      if (message.type === "append")
        observer.onAppend(
          this.id,
          { index: message.prevIndex, term: message.prevTerm },
          message.entries,
        );
      const deliveryDelay = network.send({ message, state: undefined });
      if (deliveryDelay === undefined && random.chance(0.2)) {
        this.#after(random.between(1, 50), () =>
          this.#input(() => raft.reportUnreachable(message.to)),
        );
      }
      return;
    }
    const state = this.#saveSnapshot(raft);
    const deliveryDelay =
      state && network.send({ message: { ...message, meta: state.meta }, state });
    // The transport may report the result before or after the follower's response.
    this.#after((deliveryDelay ?? 20) + random.between(0, 20), () =>
      this.#input(() => raft.reportSnapshot(message.to, deliveryDelay !== undefined)),
    );
  }

  #apply(raft: Raft, entry: Entry): void {
    const { observer } = this.#world;
    this.#compressionTasks.runNext();
    observer.onApply(this.id, entry);
    const expected = this.#state.index + 1;
    if (entry.index !== Math.max(expected, this.#base + 1) && entry.index !== expected) {
      throw new Violation(`${this.id} applies entry ${entry.index} after ${this.#state.index}`);
    }
    if (entry.type !== EntryType.normal) this.#state.advance(entry.index, entry.term);
    if (entry.type === EntryType.confChange)
      this.#applyConfiguration(raft.snapshotMetaAt(entry.index)!.configuration);
    if (entry.type !== EntryType.normal) return;
    const tag = tagOf(entry);
    observer.onProposalApplied(this.id, tag);
    let answer: RequestResult;
    try {
      const command = decodeCommand(entry.data.subarray(TAG_SIZE));
      this.#scratch!.applied.push(command);
      answer = { ok: this.#state.apply(entry.index, entry.term, command, this.#clock()) };
      observer.recordRevisions(this.#state);
      if (command.type === "compact") this.#state.mvcc.prune();
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      answer = { refused: error.message };
    }
    this.#requests.answer(tag, answer);
  }

  #applyConfiguration(applied: Configuration): void {
    const members = membersOf(applied);
    const removed = membersOf(this.#configuration).filter((id) => !members.includes(id));
    this.#configuration = applied;
    if (removed.length > 0) this.#world.events.onMembersRemoved(this, removed);
  }

  #load(saved: SavedState | undefined): void {
    this.#scratch = new SimScratch(saved, this.#scratchRandom);
    this.#state = loadSnapshot(
      saved,
      this.#clock(),
      newEagerCompressor(new FakeCodec(), this.#compressionTasks.schedule, this.#scratch),
    );
  }

  #saveSnapshot(raft: Raft): SavedState | undefined {
    this.#world.observer.checkOldRevisions(this.id, this.#state);
    return saveSnapshot(this.#state, raft);
  }

  /** Whether the member has applied its own removal. */
  get isRemoved(): boolean {
    return (
      this.#configuration !== emptyConfiguration &&
      !membersOf(this.#configuration).includes(this.id)
    );
  }
}

export const bigintReplacer = (_: string, value: unknown): unknown =>
  typeof value === "bigint" ? `${value}` : value;
