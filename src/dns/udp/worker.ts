// The UDP worker thread: answers repeated queries from its cache, passes misses to the main thread
// in small batches, and caches their responses.

import { readDescriptor } from "../../platform/ffi.ts";
import { DatagramBatch, Poll } from "../../platform/linux/datagram-batch.ts";
import { countAnswer } from "../model/counts.ts";
import { BATCH_SIZE, FairQueue } from "../model/fair-queue.ts";

export interface WorkerTask {
  /** The socket, and an eventfd that wakes the worker. The main thread closes both. */
  socket: number;
  wakeFd: number;
  /** The zone's generation, and the number of messages posted to the worker. */
  generation: Uint32Array;
  postedMessageCount: Int32Array;
  /** The response counters of model/counts.ts. */
  counts: Int32Array;
}

/** A response that is valid for one generation of the zone. */
export interface CachedResponse {
  /** The cache key: the query's bytes after the 2-byte message ID, as a Latin-1 string. */
  cacheKey: string;
  /** Copies of the response with the records in different orders, which are served round-robin. */
  answers: readonly Uint8Array[];
  generation: number;
  /** The index of this response's metric counters in `WorkerTask.counts`. */
  seriesIndex: number;
}

/** A cache miss, with the client's sockaddr. */
export interface CacheMiss {
  data: Uint8Array;
  from: Uint8Array;
}

/**
 * "ready": the main thread has handled the last batch of cache misses and yielded to its event
 * loop, so it can take another.
 */
export type WorkerMessage = CachedResponse | "ready" | "end";

/** The IP address of a sockaddr_in or sockaddr_in6, without the port. */
const sourceOf = (from: Uint8Array): string =>
  String.fromCharCode(...(from.length === 16 ? from.subarray(4, 8) : from.subarray(8, 24)));

/** The number of datagrams per system call. */
const DATAGRAMS_PER_SYSCALL = 64;
/** Limits both queries and cached responses. */
export const MAX_DATAGRAM_SIZE = 4096;
const HEADER_SIZE = 12;
const MAX_CACHED = 20_000;

declare const self: Worker;

class UdpWorker {
  readonly #task: WorkerTask;
  readonly #batch = new DatagramBatch(DATAGRAMS_PER_SYSCALL, MAX_DATAGRAM_SIZE);
  readonly #cache = new Map<string, CachedResponse & { rotation: number }>();
  readonly #misses = new FairQueue<CacheMiss>();
  #isMainReady = true;
  #generation = 0;
  #received = 0;
  #ended = false;

  constructor(task: WorkerTask) {
    this.#task = task;
  }

  onMessage(message: WorkerMessage): void {
    this.#received++;
    if (message === "end") this.#ended = true;
    else if (message === "ready") this.#isMainReady = true;
    else {
      this.#clearCacheIfStaleOrFull();
      // If a query missed the cache twice, its response arrives twice. Keep the first entry, so
      // that round-robin does not restart.
      if (message.generation === this.#generation && !this.#cache.has(message.cacheKey))
        this.#cache.set(message.cacheKey, { ...message, rotation: 1 });
    }
  }

  async run(): Promise<void> {
    const { socket, wakeFd, postedMessageCount } = this.#task;
    const poll = new Poll([socket, wakeFd]);
    while (!this.#ended) {
      poll.wait();
      if (poll.hasEvent(0)) this.#answer();
      if (poll.hasEvent(1)) {
        readDescriptor(wakeFd, new Uint8Array(8));
        // Messages are delivered only while this loop yields.
        while (this.#received < Atomics.load(postedMessageCount, 0))
          await new Promise((resolve) => setImmediate(resolve));
      }
      if (!this.#isMainReady || this.#misses.size === 0) continue;
      this.#isMainReady = false;
      postMessage(this.#misses.dequeue(BATCH_SIZE));
    }
  }

  #clearCacheIfStaleOrFull(): void {
    const currentGeneration = Atomics.load(this.#task.generation, 0);
    if (currentGeneration === this.#generation && this.#cache.size <= MAX_CACHED) return;
    this.#cache.clear();
    this.#generation = currentGeneration;
  }

  #answer(): void {
    const { socket, counts } = this.#task;
    const batch = this.#batch;
    const count = batch.receive(socket);
    this.#clearCacheIfStaleOrFull();
    for (let i = 0; i < count; i++) {
      const data = batch.datagram(i);
      const cached = this.#cache.get(data.toString("latin1", 2));
      if (cached) {
        const answer = batch.reply(i, cached.answers[cached.rotation++ % cached.answers.length]!);
        answer[0] = data[0]!;
        answer[1] = data[1]!;
        countAnswer(counts, cached.seriesIndex, data.length, answer.length, batch.isFromIPv6(i));
      } else if (data.length >= HEADER_SIZE) {
        const from = Uint8Array.from(batch.sender(i));
        this.#misses.push(sourceOf(from), { data: Uint8Array.from(data), from });
      }
    }
    batch.send(socket);
  }
}

let worker: UdpWorker | undefined;
self.onmessage = ({ data }: MessageEvent<WorkerTask | WorkerMessage>) => {
  if (worker) return worker.onMessage(data as WorkerMessage);
  worker = new UdpWorker(data as WorkerTask);
  void worker.run().then(() => postMessage("ended"));
};
