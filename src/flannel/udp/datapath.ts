// Starts and stops the worker thread that forwards packets.

import { Waker } from "../../platform/linux/wake.ts";
import { logger } from "../../platform/log.ts";
import { startThread } from "../../platform/threads.ts";
import type { WorkerTask } from "./forward.ts";
import type { OverlayMemory } from "./memory.ts";

const log = logger("flannel");

export class DataPath {
  readonly #memory: OverlayMemory;
  readonly #wake = new Waker();
  readonly #workerExited: Promise<void>;
  #running = true;

  /**
   * Starts forwarding between the TUN device and the socket. The caller closes both descriptors.
   */
  constructor(memory: OverlayMemory, tun: number, socket: number) {
    this.#memory = memory;
    memory.stopRequested = false;
    const worker = startThread("flannel/udp/worker.ts", { name: "flannel-udp" });
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#workerExited = promise;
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
    worker.postMessage({
      memory: memory.memory,
      tun,
      socket,
      wake: this.#wake.fd,
    } satisfies WorkerTask);
  }

  /** False once the worker was stopped, has failed, or has lost its device. */
  get running(): boolean {
    return this.#running;
  }

  /** Resolves when nothing uses the descriptors any more. */
  async stop(): Promise<void> {
    this.#memory.stopRequested = true;
    this.#wake.wake();
    await this.#workerExited;
    this.#wake[Symbol.dispose]();
  }
}
