// Starts the thread of a relay, and sends it messages.
import { libc, ptr } from "../../platform/ffi.ts";
import { Waker } from "../../platform/linux/wake.ts";
import type { Logger } from "../../platform/log.ts";
import { startThread, type Thread } from "../../platform/threads.ts";
import {
  counters,
  type Limits,
  type Sessions,
  type WorkerMessage,
  type WorkerTask,
} from "./model.ts";
import { MAX_PIPES } from "./pipes.ts";

const RLIMIT_NOFILE = 7;

/**
 * @param part how much of the process's limit on open files the relay may use. The default leaves
 *   the rest to other components, such as the kubelet
 */
export function defaultLimits(part = 0.6): Limits {
  const limit = new BigUint64Array(2);
  libc().getrlimit(RLIMIT_NOFILE, ptr(limit));
  const share = (fraction: number, max: number): number =>
    Math.min(max, Math.ceil(Number(limit[0]) * part * fraction));
  // A connection and a pipe have two descriptors each.
  return {
    listeners: share(0.2, 65_536),
    connections: share(0.3, 16_384),
    flows: share(0.15, 8192),
    pipes: share(0.025, MAX_PIPES),
  };
}

export class RelayThread {
  /** Indexed by `counters`. */
  readonly counters = new Int32Array(new SharedArrayBuffer(4 * Object.keys(counters).length));
  readonly #waker = new Waker();
  readonly #worker: Thread;
  /** One for each message that the worker has not answered, the oldest first. */
  readonly #unanswered: PromiseWithResolvers<unknown>[] = [];
  #failure: Error | undefined;

  /** @param onFailure called after the thread has ended by an error */
  constructor(limits: Limits, sessions: Sessions | undefined, log: Logger, onFailure: () => void) {
    this.#worker = startThread("network/relay/worker.ts", { name: "relay" });
    this.#worker.onmessage = ({ data }) => this.#unanswered.shift()?.resolve(data);
    this.#worker.onerror = (event) => {
      event.preventDefault();
      if (this.#failure) return;
      log.error("The relay's thread failed", event.message);
      this.#end(new Error(`the relay's thread failed: ${event.message}`));
      onFailure();
    };
    this.#worker.postMessage({
      limits,
      sessions,
      wakeFd: this.#waker.fd,
      counters: this.counters,
    } satisfies WorkerTask);
  }

  /** Resolves with the answer when the message is in effect. Rejects if the thread has failed. */
  send(message: WorkerMessage): Promise<unknown> {
    if (this.#failure) return Promise.reject(this.#failure);
    this.#worker.postMessage(message);
    const answer = Promise.withResolvers<unknown>();
    this.#unanswered.push(answer);
    Atomics.add(this.counters, counters.posted, 1);
    this.#waker.wake();
    return answer.promise;
  }

  /** Resets all connections. */
  async stop(): Promise<void> {
    await this.send("end");
    this.#end(new Error("the relay has stopped"));
  }

  #end(failure: Error): void {
    this.#failure = failure;
    this.#worker.terminate();
    this.#waker[Symbol.dispose]();
    for (const { reject } of this.#unanswered.splice(0)) reject(failure);
  }
}
