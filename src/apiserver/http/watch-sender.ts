// Sends watch events to sockets. A change may have thousands of receivers, so sending it allocates
// nothing for each, and is spread over turns of the event loop.
import { Slices } from "../../platform/time/slices.ts";
import { nextTurn } from "../../platform/time/timers.ts";
import { writeOut } from "../../rpc/transport/flush.ts";
import type { Watcher, WatchItem } from "../registry/watch.ts";
import { dropCachedFrames, type EventEncoder } from "./encode.ts";
import type { Sink } from "./reply.ts";

/**
 * Sockets are written after this many bytes. A connection whose buffer passes 64 KiB needs a much
 * larger one.
 */
const FLUSH_BYTES = 48 * 1024;
/** The milliseconds that sending may take in a turn, even if the thread has no other work. */
const MIN_SLICE = 5;

/** A sink that sends each chunk as a message gets a longer backlog in joined chunks. */
const MAX_SINGLE_EVENTS = 16;

/** The watches of one connection that have events. They are sent together, to share a write. */
type ReadySenders = WatchSender[];

/** Lets watches that have events take turns. */
export class FanOut {
  readonly #newSlices: () => Slices;
  readonly #byConnection = new WeakMap<object, ReadySenders>();
  #ready: ReadySenders[] = [];
  #isRunning = false;

  constructor(newSlices: () => Slices = () => new Slices({ minimum: MIN_SLICE })) {
    this.#newSlices = newSlices;
  }

  /**
   * Resolves when the watcher has ended and its events are written, or the client is gone.
   * @param sink must have a `connection`
   */
  send(watcher: Watcher, events: EventEncoder, sink: Sink): Promise<void> {
    const senders = this.#byConnection.getOrInsert(sink.connection!, []);
    const schedule = (): void => {
      if (senders.push(sender) === 1) this.#ready.push(senders);
      if (!this.#isRunning) void this.#run();
    };
    const sender = new WatchSender(watcher, events, sink, schedule);
    schedule();
    return sender.done.promise;
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    await nextTurn();
    const slices = this.#newSlices();
    let unflushed = 0;
    while (this.#ready.length > 0) {
      const connections = this.#ready;
      this.#ready = [];
      for (const senders of connections)
        for (const sender of senders.splice(0)) {
          unflushed += sender.sendSome(FLUSH_BYTES - unflushed);
          const { isOver } = slices;
          if (unflushed < FLUSH_BYTES && !isOver) continue;
          writeOut();
          unflushed = 0;
          if (isOver) await slices.pause();
        }
    }
    this.#isRunning = false;
    dropCachedFrames();
    writeOut();
  }
}

class WatchSender {
  readonly done = Promise.withResolvers<void>();
  readonly #watcher: Watcher;
  readonly #events: EventEncoder;
  readonly #sink: Sink;
  /** Asks for one more call of `sendSome`. */
  readonly #schedule: () => void;
  #batch: WatchItem[] = [];
  #position = 0;
  /** The rest of a large event, or of a backlog. */
  #pieces: Iterator<Uint8Array> | undefined;

  constructor(watcher: Watcher, events: EventEncoder, sink: Sink, schedule: () => void) {
    this.#watcher = watcher;
    this.#events = events;
    this.#sink = sink;
    this.#schedule = schedule;
  }

  /** Writes events until they reach `bytes`, and returns their size. */
  sendSome(bytes: number): number {
    let sent = 0;
    try {
      while (sent < bytes) {
        const chunk = this.#sink.signal.aborted ? undefined : this.#nextChunk();
        if (!chunk) {
          if (this.#watcher.hasEnded || this.#sink.signal.aborted) this.done.resolve();
          else this.#watcher.wakeOnce(this.#schedule);
          return sent;
        }
        sent += chunk.length;
        const drained = this.#sink.write(chunk);
        if (!drained) continue;
        void drained.then(this.#schedule, this.done.reject);
        return sent;
      }
      this.#schedule();
    } catch (error) {
      this.done.reject(error);
    }
    return sent;
  }

  #nextChunk(): Uint8Array | undefined {
    const piece = this.#pieces?.next();
    if (piece && !piece.done) return piece.value;
    this.#pieces = undefined;
    if (this.#position === this.#batch.length) {
      this.#batch = this.#watcher.swapQueue(this.#batch);
      this.#position = 0;
      if (this.#batch.length === 0) return undefined;
      if (!this.#sink.isByteStream && this.#batch.length > MAX_SINGLE_EVENTS) {
        this.#position = this.#batch.length;
        this.#pieces = this.#events.chunks(this.#batch);
        return this.#nextChunk();
      }
    }
    const item = this.#batch[this.#position++]!;
    if (!this.#sink.isByteStream) return this.#events.frame(item);
    const frame = this.#events.smallFrame(item);
    if (frame) return frame;
    this.#pieces = this.#events.chunks([item], true);
    return this.#nextChunk();
  }
}

/** All API servers of a process share its thread. */
export const fanOut: FanOut = new FanOut();
