// A simulated process's pending proposals and reads.
import { encodeCommand } from "../../model/codec.ts";
import type { Command } from "../../model/command.ts";
import type { Entry, ReadMode } from "../entry.ts";
import type { Raft } from "../raft.ts";
import type { RefusedProposal } from "../types.ts";
import type { World } from "./world.ts";

export type RequestResult = { ok: unknown } | { refused: string };

interface PendingRead {
  /** The commit index when the read started. */
  minIndex: number;
  index: number | undefined;
  /** Called once the read index is applied. */
  done: () => void;
  refuse: (reason: string) => void;
}

/** The size of the unique tag in front of a command. */
export const TAG_SIZE = 8;

export const tagOf = ({ data }: Entry): number =>
  new DataView(data.buffer, data.byteOffset).getFloat64(0);

export class Requests {
  readonly #id: bigint;
  readonly #world: Pick<World<never>, "random" | "observer" | "nextId">;
  /** Schedules a callback that a crash cancels. */
  readonly #later: (millis: number, run: () => void) => void;
  readonly #proposals = new Map<number, (answer: RequestResult) => void>();
  /** The proposals that were forwarded to the leader, by context. */
  readonly #forwarded = new Map<number, { tag: number; data: Uint8Array }>();
  readonly #reads = new Map<number, PendingRead>();

  constructor(
    id: bigint,
    world: Pick<World<never>, "random" | "observer" | "nextId">,
    later: (millis: number, run: () => void) => void,
  ) {
    this.#id = id;
    this.#world = world;
    this.#later = later;
  }

  clear(): void {
    this.#proposals.clear();
    this.#forwarded.clear();
    this.#reads.clear();
  }

  propose(raft: Raft, command: Command, answer: (answer: RequestResult) => void): void {
    const tag = this.#world.nextId();
    const body = encodeCommand(command);
    const data = new Uint8Array(TAG_SIZE + body.length);
    new DataView(data.buffer).setFloat64(0, tag);
    data.set(body, TAG_SIZE);
    this.#proposals.set(tag, answer);
    this.#propose(raft, tag, data);
  }

  #propose(raft: Raft, tag: number, data: Uint8Array): void {
    const proposed = raft.propose([data]);
    if ("forwarded" in proposed) this.#forwarded.set(proposed.context, { tag, data });
    if ("refused" in proposed) this.refuse(tag, proposed.refused);
  }

  /** Reports a proposal as dropped. */
  refuse(tag: number, refused: string): void {
    this.#world.observer.onRefused(tag);
    this.answer(tag, { refused });
  }

  answer(tag: number, answer: RequestResult): void {
    this.#proposals.get(tag)?.(answer);
    this.#proposals.delete(tag);
  }

  /** Retries or fails a forwarded proposal that was dropped. */
  onDropped(raft: Raft, { context, reason }: RefusedProposal): void {
    const forwarded = this.#forwarded.get(context);
    if (!forwarded) return;
    this.#forwarded.delete(context);
    const { random } = this.#world;
    if (random.chance(0.5)) return this.refuse(forwarded.tag, reason);
    this.#later(random.between(0, 50), () => this.#propose(raft, forwarded.tag, forwarded.data));
  }

  /** @param minIndex the commit index when the read started */
  read(
    raft: Raft,
    mode: ReadMode,
    minIndex: number,
    done: () => void,
    refuse: (reason: string) => void,
  ): void {
    const context = this.#world.nextId();
    this.#reads.set(context, { minIndex, index: undefined, done, refuse });
    if (raft.readIndex(context, mode)) return;
    this.#reads.delete(context);
    refuse("no-leader");
  }

  /** Fails the reads that were sent to the previous leader. */
  leaderChanged(): void {
    for (const [context, read] of this.#reads) {
      if (read.index !== undefined) continue;
      this.#reads.delete(context);
      read.refuse("leader-changed");
    }
  }

  /** Records a read's index. */
  setReadIndex(context: number, index: number): void {
    const read = this.#reads.get(context);
    if (!read) return;
    this.#world.observer.onReadIndex(this.#id, index, read.minIndex);
    read.index = index;
  }

  /** Completes the reads whose index is applied. */
  answerReads(applied: () => number): void {
    for (const [context, read] of this.#reads) {
      if (read.index === undefined || read.index > applied()) continue;
      this.#reads.delete(context);
      read.done();
    }
  }
}
