// The worker that carries packets, and how it is started and ended.

import { Wake } from "../../platform/linux/wake.ts";
import { logger } from "../../platform/log.ts";
import { threadFile } from "../../platform/threads.ts";
import type { OverlayMemory } from "./memory.ts";
import type { WorkerTask } from "./worker.ts";

const log = logger("flannel");

export class DataPath {
  readonly #memory: OverlayMemory;
  readonly #wake = new Wake();
  readonly #ended: Promise<void>;
  #running = true;

  /** Starts to carry packets between a TUN device and a socket. The descriptors stay the caller's. */
  constructor(memory: OverlayMemory, tun: number, socket: number) {
    this.#memory = memory;
    memory.stop = false;
    const worker = new Worker(threadFile("flannel/udp/worker.ts"), { name: "flannel-udp" });
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#ended = promise;
    const end = () => {
      this.#running = false;
      worker.terminate();
      resolve();
    };
    worker.onmessage = end;
    worker.onerror = (event) => {
      log.error("UDP backend worker thread failed", event.message);
      end();
    };
    worker.postMessage({ memory: memory.memory, tun, socket, wake: this.#wake.fd } satisfies WorkerTask);
  }

  /** Whether it carries packets: until somebody ends it, or takes the device away. */
  get running(): boolean {
    return this.#running;
  }

  /** Resolves when nothing uses the descriptors any more. */
  async stop(): Promise<void> {
    this.#memory.stop = true;
    this.#wake.wake();
    await this.#ended;
    this.#wake[Symbol.dispose]();
  }
}
