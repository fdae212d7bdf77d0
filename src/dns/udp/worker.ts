// The thread that answers over UDP what was answered before, while the rest of the
// process may be busy. What it doesn't know it hands on, a few at a time, and learns the answer.

import { readSync } from "node:fs";
import { DatagramBatch, Poll } from "../../platform/linux/datagram-batch.ts";
import { countAnswer } from "../model/counts.ts";
import { FairQueue, TURN } from "../model/fair-queue.ts";

export interface WorkerTask {
  /** The socket, and an eventfd that wakes the worker. Both stay the caller's. */
  socket: number;
  wake: number;
  /** The zone's, and how many messages were sent to the worker. */
  generation: Uint32Array;
  posted: Int32Array;
  /** Answers of each kind. */
  counts: Int32Array;
}

/** An answer that may be given again while the zone is of its generation. */
export interface Known {
  /** The question without its id. */
  question: string;
  /** Each in its turn. */
  answers: readonly Uint8Array[];
  generation: number;
  /** Its kind's place among the counts. */
  count: number;
}

/** One that the worker does not know, and the address that it came from, as the kernel writes it. */
export interface Question {
  data: Uint8Array;
  from: Uint8Array;
}

/** "ready": the main thread has handled the last questions, and has had a turn for its other work. */
export type WorkerMessage = Known | "ready" | "end";

/** The IP address of a sockaddr_in or sockaddr_in6, without the port. */
const sourceOf = (from: Uint8Array): string => String.fromCharCode(...(from.length === 16 ? from.subarray(4, 8) : from.subarray(8, 24)));

/** Datagrams in a call. */
const BATCH = 64;
/** No question is longer, nor an answer that is given again. */
export const LONGEST = 4096;
const HEADER = 12;
/** Questions known by their bytes. */
const MAX_KNOWN = 20_000;

declare const self: Worker;

/** Until it is told to end. */
class Answering {
  readonly #task: WorkerTask;
  readonly #batch = new DatagramBatch(BATCH, LONGEST);
  readonly #known = new Map<string, Known & { turn: number }>();
  readonly #unknown = new FairQueue<Question>();
  #isMainReady = true;
  #generation = 0;
  #heard = 0;
  #ended = false;

  constructor(task: WorkerTask) {
    this.#task = task;
  }

  hear(message: WorkerMessage): void {
    this.#heard++;
    if (message === "end") this.#ended = true;
    else if (message === "ready") this.#isMainReady = true;
    else {
      this.#refresh();
      // A question that came twice before it was known is reported twice, which must not restart its rotation.
      if (message.generation === this.#generation && !this.#known.has(message.question))
        this.#known.set(message.question, { ...message, turn: 1 });
    }
  }

  async run(): Promise<void> {
    const { socket, wake, posted } = this.#task;
    const poll = new Poll([socket, wake]);
    while (!this.#ended) {
      poll.wait();
      if (poll.has(0)) this.#answer();
      if (poll.has(1)) {
        readSync(wake, new Uint8Array(8));
        // Messages come while nothing else runs.
        while (this.#heard < Atomics.load(posted, 0)) await new Promise((resolve) => setImmediate(resolve));
      }
      if (!this.#isMainReady || this.#unknown.size === 0) continue;
      this.#isMainReady = false;
      postMessage(this.#unknown.take(TURN));
    }
  }

  #refresh(): void {
    const now = Atomics.load(this.#task.generation, 0);
    if (now === this.#generation && this.#known.size <= MAX_KNOWN) return;
    this.#known.clear();
    this.#generation = now;
  }

  #answer(): void {
    const { socket, counts } = this.#task;
    const batch = this.#batch;
    const count = batch.receive(socket);
    this.#refresh();
    for (let i = 0; i < count; i++) {
      const data = batch.datagram(i);
      const known = this.#known.get(data.toString("latin1", 2));
      if (known) {
        const answer = batch.answer(i, known.answers[known.turn++ % known.answers.length]!);
        answer[0] = data[0]!;
        answer[1] = data[1]!;
        countAnswer(counts, known.count, data.length, answer.length);
      } else if (data.length >= HEADER) {
        const from = Uint8Array.from(batch.sender(i));
        this.#unknown.push(sourceOf(from), { data: Uint8Array.from(data), from });
      }
    }
    batch.send(socket);
  }
}

let answering: Answering | undefined;
self.onmessage = ({ data }: MessageEvent<WorkerTask | WorkerMessage>) => {
  if (answering) return answering.hear(data as WorkerMessage);
  answering = new Answering(data as WorkerTask);
  void answering.run().then(() => postMessage("ended"));
};
